# What hamgrd may do, and nothing else. Apply it, then make a kubeconfig for the ServiceAccount `hamgrd`
# (docs/install.md). The Role and its binding are per namespace: repeat them for each namespace with resources.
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
  # What is watched: where pods and volumes are, and who has them.
  - apiGroups: [""]
    resources: [pods, nodes, services, persistentvolumes, persistentvolumeclaims]
    verbs: [get, list, watch]
  # Which Kubernetes cluster this is: etcd's records are about one.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kube-system]
    verbs: [get]
  # Whether the controller manager has begun since a disk was moved, and so knows where that is.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kube-controller-manager]
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [csidrivers, storageclasses]
    verbs: [get]
  # Attaching, and the fence's detaching; a new leader's stamp (pods have theirs by the Role below).
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch, create, patch, delete]
  # The out-of-service taint of the node levels; our own volumes in status.volumesInUse and status.volumesAttached.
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
# hamgr`: for people who look there. Without the rule for configmaps nothing is published.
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
# One such pair in each namespace that has resources of hamgr's; `default` is that of the example.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd
  namespace: default
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, patch, delete]
  # Pods are created without a node, for a scheduler that nobody serves: to bind one is its permission to start.
  - apiGroups: [""]
    resources: [pods/binding]
    verbs: [create]
  # For which node a claim's volume is to be made; hamgr's own finalizer on claims that it manages.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [patch]
  # Whether Kubernetes knows where a disk is: without that, a standby is parked four minutes after each move. And whether
  # a kubelet refuses a parked pod its disk after a reboot.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # Workloads that are scaled to 0 and lend their pod template.
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [get]
  # The password by which the mariadb agent monitors, fence devices' params-from: secret/NAME (only in the cluster
  # file's namespace), and whether what a template refers to exists. Where the names are known, list them: add to the rule
  # resourceNames: [mariadb, ...] (example: mariadb).
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  # Only for agent `service` and Services without a selector, whose endpoints are hamgr's to make.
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
# While a node fails, everybody else's requests queue at level workload-low; a fence must not stand behind them.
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
