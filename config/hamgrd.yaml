# Settings of hamgrd on one node, and of the hamgr command on this machine: /etc/hamgr/hamgrd.yaml
# Only `cluster` and `etcd.endpoints` are required; commented-out values are the defaults.
# `hamgrd --check --config FILE` finds every mistake, with its line. Paths are relative to this file.

cluster: shop                    # all keys in etcd are below /hamgr/CLUSTER/
# node: n1                       # this node's name in Kubernetes; default: $HAMGR_NODE, else the host name

etcd:
  endpoints:
    - https://etcd-1.example.com:2379
    - https://etcd-2.example.com:2379
    - https://etcd-3.example.com:2379
  ca: pki/etcd-ca.crt            # needed for https
  cert: pki/etcd-client.crt      # where etcd asks for client certificates
  key: pki/etcd-client.key
  # user: hamgr                  # etcd's own users; need https
  # password-file: etcd-password
  # attempt-timeout: 1s          # one attempt at one member
  # request-timeout: 3s          # all attempts of one call
  # silence: 1s                  # a watch that is silent for this long is checked by a read

kubernetes:
  kubeconfig: kubeconfig         # default: $KUBECONFIG, the pod's service account, ~/.kube/config
  # context: ""
  # namespace: hamgr-system      # hamgr's own, where a Lease names the leader; default: $HAMGR_NAMESPACE
  # connect-timeout: 2s
  # read-timeout: 5s
  # kubelet-healthz: http://127.0.0.1:10248/healthz   # the kubelet's health endpoint; "" disables the check
  # kubelet-dir: /var/lib/kubelet   # the kubelet's --root-dir

# configuration:
#   from-config-map: default/shop   # the leader takes the cluster file from there (docs/modes/gitops.md); unset: `hamgr apply`

# times:
#   member-ttl: 5s               # a node whose hamgrd is silent for this long is lost
#   lease-age: 25s               # nodes without hamgrd: age of their Kubernetes Lease at which they are lost
#   settle: 4s                   # grace period for missing members after an etcd outage
#   join-wait: 15s               # a new cluster waits this long for nodes that were never seen
#   witness: 5s                  # grace period for a silent node whose primary still replicates
#   api-stale: 10s               # a leader that cannot reach the API server for this long hands over

# heartbeats:                    # sent between the hamgrds: a silent node is detected in two seconds
#   enabled: true
#   listen: 10.0.0.11:9434       # UDP and TCP; default: the node's own address, port 9434
#   silence: 1500ms              # a node is lost if most members miss it for this long and it does not answer

# log:
#   level: info                  # debug, info, warning, error; reloaded with SIGHUP
#   format: auto                 # json, journal, console; auto: console on a terminal, journal under systemd, else JSON

# metrics:
#   listen: 127.0.0.1:9433       # Prometheus; off unless set

# web:
#   listen: 127.0.0.1:9435       # where `hamgr web`, or hamgr-web.service, shows the cluster as a page
#   token-file: web-token        # the access token; default: a new token at each start, which is printed

# self-fencing: off              # kill, watchdog: stop this node's instances when it is cut off (docs/reference/fencing.md)
# self-fence:
#   kill-time: 1s                # time limit for killing the processes and verifying it
#   kill-suffices: false         # mode kill: level watchdog may rely on it; only if nothing is written after a kill
#   find: [cgroup]               # how a pod's processes are found: cgroup, mounts, environment
#   watchdog-device: /dev/watchdog
#   watchdog-timeout: 2s         # the machine is reset when the device is not fed for this long
#   state-dir: /var/lib/hamgr    # the guard's socket and its list of pods

# workers: 32                    # maximum number of concurrent agent actions
# boot-id-file: /proc/sys/kernel/random/boot_id
# mountinfo-file: /proc/self/mountinfo

# fence-agents:                  # fence agents that this node may run as root (docs/reference/fencing.md)
#   directories: [/usr/sbin]     # programs fence_NAME in them
#   programs: []                 # others, by absolute path
#   parameter-files: /etc/hamgr  # params-from: file:/PATH must be below this directory

# alerts:                        # alert programs that this node may run (docs/reference/alerts.md)
#   directories: [/etc/hamgr/alerts]

# executor:                      # what hamgr-execd runs on this node, as root (docs/modes/local-resources.md)
#   agents: []                   # such as ocf:heartbeat:IPaddr2 or systemd:nginx; empty: the executor is off
#   ocf-root: /usr/lib/ocf
#   init-dir: /etc/init.d
#   runtime-dir: /run/hamgr-execd
#   state-dir: /var/lib/hamgr-execd
#   environment: {}              # more variables for OCF agents, such as HA_debug: 1
