# The permissions of hamgrd. Apply them, then create a kubeconfig for the ServiceAccount `hamgrd`
# (docs/modes/systemd.md). Repeat the Role and its binding for each namespace with resources.
apiVersion: v1
kind: Namespace
metadata:
  name: hamgr-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: hamgrd
  namespace: hamgr-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hamgrd
rules:
  # To watch where pods run and where volumes are attached.
  - apiGroups: [""]
    resources: [pods, nodes, services, persistentvolumes, persistentvolumeclaims]
    verbs: [get, list, watch]
  # To find the workloads that have the label hamgr.io/protect.
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [get, list, watch]
  # To check that etcd's records belong to this Kubernetes cluster, and whether a webhook selects a namespace.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # To check whether a webhook would die with a node, and whether a policy's refusal depends on who asks.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
    verbs: [list]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies]
    verbs: [get]
  # To check whether kube-controller-manager has started since a disk was moved, and so knows its node.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kube-controller-manager]
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # CSINodes tell which machine a detach would go to.
  - apiGroups: [storage.k8s.io]
    resources: [csidrivers, csinodes, storageclasses]
    verbs: [get]
  # To attach and detach volumes, and for a new leader to stamp them (the Role below covers pods).
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch, create, patch, delete]
  # The taints of fenced nodes; our own volumes in status.volumesInUse and status.volumesAttached.
  - apiGroups: [""]
    resources: [nodes, nodes/status]
    verbs: [patch]
  # Events on nodes are in the namespace default.
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: hamgrd
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: hamgrd
subjects:
  - kind: ServiceAccount
    name: hamgrd
    namespace: hamgr-system
---
# Nodes without a hamgrd are judged by the Leases of their kubelets.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd
  namespace: kube-node-lease
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hamgrd
  namespace: kube-node-lease
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: hamgrd
subjects:
  - kind: ServiceAccount
    name: hamgrd
    namespace: hamgr-system
---
# The Lease that names the leader, and the ConfigMap hamgr-status-CLUSTER with status, events and fences for `kubectl
# hamgr`. Without the rule for configmaps nothing is published.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd
  namespace: hamgr-system
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create, patch]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, patch]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [hamgr-cluster-files]
    verbs: [get, create, patch]
  # For the account below. Without this rule, the usage of disks is unknown.
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: [hamgrd-disk-usage]
    verbs: [create]
---
# Kubelets report how full each disk is. Their certificates cannot be verified, so they get only this account's token.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: hamgrd-disk-usage
  namespace: hamgr-system
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hamgrd-disk-usage
rules:
  - apiGroups: [""]
    resources: [nodes/stats]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: hamgrd-disk-usage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: hamgrd-disk-usage
subjects:
  - kind: ServiceAccount
    name: hamgrd-disk-usage
    namespace: hamgr-system
---
# The leader keeps a copy of the cluster file here, for `hamgr config restore`. It outlives `helm uninstall`.
apiVersion: v1
kind: Secret
metadata:
  name: hamgr-cluster-files
  namespace: hamgr-system
  annotations:
    helm.sh/resource-policy: keep
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hamgrd
  namespace: hamgr-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: hamgrd
subjects:
  - kind: ServiceAccount
    name: hamgrd
    namespace: hamgr-system
---
# One such pair in each namespace that has managed resources; `default` is that of the example.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd
  namespace: default
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, patch, delete]
  # Pods are created without a node, with an unused schedulerName: hamgr starts one by binding it.
  - apiGroups: [""]
    resources: [pods/binding]
    verbs: [create]
  # To select the node for a claim's new volume, and to set hamgr's finalizer on managed claims.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [patch]
  # Whether Kubernetes knows where a disk is: without that, a pod is parked four minutes after each move. And whether
  # a kubelet refuses a parked pod its disk after a reboot. And why a protected workload's next pod does not start.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # Whether a policy keeps hamgrd from connecting to a protected pod.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list]
  # Workloads that are scaled to 0 and provide the pod template.
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [get]
  # To stop a server that a manifest has started on a disk of a replicated set, and to restore a Service's selector.
  - apiGroups: [apps]
    resources: [deployments/scale, statefulsets/scale]
    verbs: [patch]
  - apiGroups: [""]
    resources: [services]
    verbs: [patch]
  # To warn when the dump of a database fails or is overdue.
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [list]
  # For the doctor: a budget may forbid every eviction of a pod without a controller.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list]
  # The password by which the mariadb agent monitors, fence devices' params-from: secret/NAME (only in the cluster
  # file's namespace), and whether what a template refers to exists. Where the names are known, list them: add to the rule
  # resourceNames: [mariadb, ...] (example: mariadb).
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  # Only for agent `service` and Services without a selector, whose endpoints hamgr writes.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, create, patch]
  # Only for agent `service` with manage: true.
  - apiGroups: [""]
    resources: [services]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hamgrd
  namespace: default
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: hamgrd
subjects:
  - kind: ServiceAccount
    name: hamgrd
    namespace: hamgr-system
---
# While a node fails, other clients' requests queue at level workload-low; a fence must not wait behind them.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: hamgrd
spec:
  matchingPrecedence: 900
  priorityLevelConfiguration:
    name: workload-high
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: hamgrd
            namespace: hamgr-system
      resourceRules:
        - apiGroups: ["*"]
          resources: ["*"]
          verbs: ["*"]
          clusterScope: true
          namespaces: ["*"]
      nonResourceRules:
        - verbs: [get]
          nonResourceURLs: [/readyz]
