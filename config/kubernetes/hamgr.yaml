# Rendered from config/chart by `make manifests`; do not edit. kustomization.yaml says how to make it yours.
---
# hamgrd on every node. It needs no privileges but sight: the node's processes (hostPID) and the kubelet's mounts, read-only, because
# it proves from them that a disk was let go. It has the host's network, so that it works when the cluster's own does not.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: hamgr
  labels:
    app.kubernetes.io/name: hamgr
    app.kubernetes.io/instance: hamgr
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: hamgr
      app.kubernetes.io/instance: hamgr
      app.kubernetes.io/component: hamgrd
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 1}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: hamgr
        app.kubernetes.io/instance: hamgr
        app.kubernetes.io/version: "0.4.0"
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/component: hamgrd
      annotations:
        checksum/settings: 552c54f2b12380146cd5e03503a6bf5806e02d49e3961f25213ad36fa12d5e6f
    spec:
      serviceAccountName: hamgrd
      priorityClassName: hamgr-critical
      hostPID: true
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: 20
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/os, operator: In, values: [linux]}
                  - {key: type, operator: NotIn, values: [virtual-kubelet]}
                  - {key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate]}
                  - {key: node.kubernetes.io/instance-type, operator: NotIn, values: [eklet]}
      tolerations:
        - operator: Exists
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # The kubelet's directories are root's, with mode 0750.
        supplementalGroups: [0]
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: hamgrd
          image: "hamgr:0.4.0"
          imagePullPolicy: IfNotPresent
          env:
            - name: HAMGR_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: HAMGR_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: HAMGR_CONFIG
              value: /etc/hamgr/hamgrd.yaml
          ports:
            - {name: metrics, containerPort: 9433}
          # A loop that hangs is ended; another node leads by then.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          # hamgrd answers only once it has reached its store, and waits for that. A restart would add the kubelet's back-off.
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            failureThreshold: 1800
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 250m
              memory: 128Mi
          volumeMounts:
            - {name: settings, mountPath: /etc/hamgr, readOnly: true}
            - {name: kubelet, mountPath: /var/lib/kubelet, readOnly: true, mountPropagation: HostToContainer}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: settings
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: hamgr}
              - secret:
                  name: hamgr-etcd
                  items:
                    - {key: ca.crt, path: etcd/ca.crt}
                    - {key: tls.crt, path: etcd/tls.crt}
                    - {key: tls.key, path: etcd/tls.key}
        - name: kubelet
          hostPath: {path: /var/lib/kubelet, type: Directory}
        - name: tmp
          emptyDir: {medium: Memory, sizeLimit: 64Mi}
---
# The highest priority outside Kubernetes' own classes, so no workload preempts hamgr. hamgr preempts no workload either.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: hamgr-critical
  labels:
    app.kubernetes.io/name: hamgr
    app.kubernetes.io/instance: hamgr
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
value: 1000000000
preemptionPolicy: Never
description: hamgr's own pods, which wait for room instead of evicting other pods.
---
# For priorityClassName: GKE admits pods of these classes only to namespaces with a quota for them. This one limits nothing.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: hamgr
  labels:
    app.kubernetes.io/name: hamgr
    app.kubernetes.io/instance: hamgr
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
spec:
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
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
    verbs: [get, patch]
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
  # Workloads that are scaled to 0 and provide the pod template.
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [get]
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
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: hamgr
  labels:
    app.kubernetes.io/name: hamgr
    app.kubernetes.io/instance: hamgr
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
data:
  hamgrd.yaml: |
    cluster: main
    etcd:
      ca: etcd/ca.crt
      cert: etcd/tls.crt
      endpoints:
      - https://etcd-1.example.com:2379
      - https://etcd-2.example.com:2379
      - https://etcd-3.example.com:2379
      key: etcd/tls.key
    metrics:
      listen: '[::]:9433'
