# Site-specific values come first; the others have working defaults.

# light: two or three pods that keep their state in the Kubernetes API, with no disk and no access to the host (docs/reference/light.md).
# etcd: a pod on every node, and etcd. To change it later, first run `kubectl hamgr switch-profile`.
profile: etcd
# For profile light: the number of hamgrd pods, 2 to 10. 0: three, or two if Helm finds only two available nodes, and under `helm template`.
replicas: 0
# For profile light: how often an unchanged status is written to the store's Secret. Empty: 60s.
statusRefresh: ""

# The name under which hamgr keeps its records. It is fixed at the install: Helm refuses to change it.
cluster: main

# The namespaces with managed resources. Only in these may hamgrd change pods and claims, and read Secrets.
# It may read the pods of all namespaces, including any password that is written out in their `env`.
namespaces: [default]
# Lets `hamgr protect` work in every namespace. hamgrd may then delete and patch any pod.
protectAllNamespaces: false
# Gives hamgrd only the rights of `hamgr protect`, and confines its pods and patches by admission policies (docs/reference/security.md).
# `adopt`, `replicate` and a cluster file's pods need false. With true, run `kubectl hamgr purge` after an uninstall.
protectOnly: false
# With protectOnly, false keeps hamgrd from reading Secrets in `namespaces`. It then cannot warn that a replacement lacks one.
readSecrets: true

# Ends the TCP connections to a pod that hamgr has fenced, so that clients without timeouts reconnect (docs/clients.md).
# Adds a DaemonSet that runs as root on the host's network, with only the capabilities NET_ADMIN and NET_RAW.
resetConnections: false

# On TKE and EKS: lets hamgr stop the machine of a silent node whose detach hangs, and start it again (docs/reference/clouds.md).
# Either a role's ARN, or secret/NAME for a Secret in hamgr's namespace with access_key and secret_key. Empty: off.
# A stop can erase the machine's local disks, and its node group may replace it.
powerFence: ""

# Who is notified of failovers and of lost protection (docs/reference/alerts.md). Try it with `kubectl hamgr alert test`.
alerts: []
#  - {id: slack, webhook: "https://hooks.slack.com/services/T000/B000/XXXX"}
#  - {id: wecom, webhook: secret/wecom}    # a Secret in hamgr's namespace, with the key url
# What messages call this installation, such as "shop, Frankfurt". Unlike `cluster`, it can be changed at any time.
site: ""
# The leader requests this URL every minute, so that a service such as Healthchecks.io notices a sudden end of hamgr. Or secret/NAME.
pingUrl: ""
# A Secret in hamgr's namespace with ca.crt, for webhooks whose certificate is from a private authority.
caSecret: ""
# A ConfigMap in hamgr's namespace with the scripts that alerts name as `path`.
alertPrograms: ""

# Fencing and cluster options (docs/reference/values.md). A cluster file overrides these two values and `alerts`.
fencing: {}
#  timeout: 150s
#  drivers: [other.csi.example]
options: {}
#  workload-recovery: report

serviceAccount:
  # For the ServiceAccount hamgrd, such as the cloud role of a fence device.
  annotations: {}

# Secrets for pulling the images, as [{name: NAME}]. Those of image.pullSecrets are used too.
imagePullSecrets: []

image:
  # Build it with `make image` or the Containerfile, and push it to a registry that your nodes reach.
  repository: hamgr
  tag: ""            # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []
  # In a cluster with several CPU architectures, those of the image, such as [amd64].
  architectures: []
# Before `helm upgrade` changes anything, a Job runs the new image once. It needs room for one more pod, but no CPU or memory.
checkImage: true

etcd:
  # With `members` 3 the chart runs an etcd of its own, with mutual TLS. With 0 it uses the one at `endpoints`.
  members: 3
  # etcd's image, 3.5.29, 3.6.10 or newer, with `etcd` and `etcdctl` on its path.
  image: quay.io/coreos/etcd:v3.6.14
  # The probes' paths on the metrics port. An etcd older than 3.5.11 needs /metrics and /health.
  livenessPath: /livez
  readinessPath: /readyz
  # hamgr replaces a member that stays down this long, and deletes its claim (docs/modes/etcd.md). "": never.
  replaceAfter: 5min
  # Allow an upgrade to restart etcd while a member is down, which interrupts its quorum.
  upgradeWhileDegraded: false
  # Each member's disk. Empty: the default class. Across zones it should bind with WaitForFirstConsumer.
  storageClass: ""
  # Some clouds have no smaller disks. An upgrade keeps the size that was installed.
  size: 20Gi
  # Members run on different nodes, and in different zones where possible.
  nodeSelector: {}
  tolerations: []
  # As for hamgrd below. With system-cluster-critical, a member evicts other pods to get its 100 millicores and 256 MiB.
  priorityClassName: ""
  # For `members: 0`: https://HOST:2379, three of them. The Secret has ca.crt, tls.crt and tls.key.
  endpoints: []
  # Also for `members: 3`, where another tool makes certificates, or Argo CD renders the chart (it makes new ones each time).
  secret: ""

# Additional settings, in the format of hamgrd.yaml (docs/reference/options.md).
settings: {}
#  times: {member-ttl: 5s}

# For profile etcd: true puts hamgrd in the group root, so that it sees disks that are read-only, and volumes left over
# from a reboot. It could then also read what other pods on its node have mounted, Secrets too (docs/reference/security.md).
# Empty: false in a new install and under `helm template`. An upgrade keeps what is in force.
lookAtDisks: ""

# For nodes that are containers with a boot id of their own (LXC, systemd-nspawn): mounts the node's boot id file. hamgrd reports when it needs this.
nodeBootId: false

# Where hamgrd runs: by default on every Linux node that is not virtual, whatever its taints. In a large cluster choose those of
# the cluster file, and at least three: each hamgrd watches the whole cluster, and sends heartbeats to up to 16 others.
nodeSelector: {}
# The profile light uses only tolerations with a key.
tolerations:
  - operator: Exists
# Empty: a class of the chart's with which hamgrd stays Pending on a full node. With system-node-critical it evicts other pods.
priorityClassName: ""
resources:
  # The request is its share of a busy node. When idle it needs a tenth of that; a leader in a failover takes all it can get.
  requests: {cpu: 250m, memory: 128Mi}
  limits: {memory: 512Mi}

# A PodMonitor and a PrometheusRule for the Prometheus operator. The dashboard is a ConfigMap that Grafana's sidecar finds.
monitoring:
  enabled: false
  labels: {}
  dashboard: false
# hamgrd's /metrics, /healthz and /readyz, on every node.
metricsPort: 9433

# Limits who may connect to the chart's etcd, and to hamgrd in the profile light.
networkPolicy:
  enabled: true
  # For profile light: who may reach metricsPort, as the `from` of a NetworkPolicy.
  # Empty: everyone; but with protectOnly and without monitoring.enabled, only hamgrd and the kubelet.
  metricsFrom: []

# ValidatingAdmissionPolicies: what hamgrd's account may create, and who may use the claims of its databases.
admissionPolicies: false
# ValidatingAdmissionPolicies that refuse a manifest which would start a server on a disk of a replicated set or on a stale
# one, or send writers to a replica. Once installed they stay, also after an uninstall (docs/modes/replication.md).
# With protectOnly they are installed only if a claim has the mark of a former set.
guardSets: true
# A ValidatingAdmissionPolicy that refuses a RollingUpdate or a second replica of a protected Deployment during its failover
# (docs/reference/protect.md).
guardRollouts: true

# Permissions for `snapshot_class` of the agent `volume`, in `namespaces`: create and delete VolumeSnapshots, and create claims.
snapshots: false

# The rights for `kubectl hamgr snapshot --every`: read VolumeSnapshots and their classes everywhere, and create and
# delete VolumeSnapshots wherever hamgr protects workloads. It works with protectOnly (docs/keep-the-data.md).
scheduleSnapshots: false

# The right to delete pods in kube-system, with which hamgr replaces a CSI attacher that died with a node.
# Set it if the attacher has one replica; `kubectl hamgr doctor` says so.
replaceAttacher: false

# Replaces the cluster's DNS pods when their node has been silent for 10 s, so that name lookups work again sooner.
# It grants the same right as replaceAttacher, so hamgr then replaces a lost attacher too.
replaceDns: false

# The names of Deployments in kube-system that a new pod needs, such as [tke-eni-ipamd]. hamgr replaces their pods like
# the DNS pods, and gets the same right. `kubectl hamgr doctor` suggests those that it knows.
replaceDeployments: []

# The name of the CSI attacher's Lease in kube-system, such as external-attacher-leader-ebs-csi-aws-com. hamgr then
# releases it when its holder dies with a node, instead of waiting for its expiry. See docs/reference/fencing.md.
attacherLease: ""
