# Rendered from config/chart by `make manifests`; do not edit. kustomization.yaml says how to make it yours.
---
# Refuses a change of a Deployment that would start a second server on its disk during a failover (docs/reference/protect.md,
# "Changes during a failover"). hamgr's leader lists those workloads on one Node, which has the label only for that time.
#
# The parameter is a Node because the API server always watches Nodes. For most other kinds, it stops watching for good
# once their last policy is removed (kubernetes#130887), and the policy of a second install would read outdated objects.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgr-rollouts
  labels: {app.kubernetes.io/name: hamgr}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: v1, kind: Node}
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [deployments, deployments/scale]}
  variables:
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    - name: listed
      expression: params.metadata.?annotations[?'hamgr.io/held-rollouts'].orValue('').split(' ')
    - name: isListed
      expression: request.namespace + '/deployment/' + request.name in variables.listed
    - name: writtenClaims
      expression: >-
        variables.new.spec.template.spec.?volumes.orValue([]).filter(v,
          has(v.persistentVolumeClaim) && !v.persistentVolumeClaim.?readOnly.orValue(false)
          && (variables.new.spec.template.spec.containers + variables.new.spec.template.spec.?initContainers.orValue([])).exists(c,
            c.?volumeMounts.orValue([]).exists(m, m.name == v.name && !m.?readOnly.orValue(false))
            || c.?volumeDevices.orValue([]).exists(d, d.name == v.name))
        ).map(v, v.persistentVolumeClaim.claimName)
    # `kubectl replace` with the original manifest removes the label and the strategy along with its new template.
    - name: hasLabel
      expression: "[variables.old, variables.new].exists(o, o.metadata.?labels[?'hamgr.io/protect'].orValue('') == 'true')"
    # A scale request has no labels and no template. Otherwise the Deployment's own label and annotation count at once,
    # so that they also work while hamgr is down.
    - name: isHeld
      expression: >-
        request.kind.kind == 'Scale' ? variables.isListed :
        variables.new.metadata.?annotations[?'hamgr.io/allow-shared-disk'].orValue('') != 'true'
        && variables.writtenClaims.exists(claim, request.namespace + '/pvc/' + claim in variables.listed
          || variables.isListed && variables.hasLabel)
    - name: replicas
      expression: variables.new.spec.?replicas.orValue(0)
    - name: oldReplicas
      expression: variables.old.spec.?replicas.orValue(0)
    # A rollout that has its extra pod already is ended with `rollout undo`, which must pass.
    - name: canSurge
      expression: >-
        variables.new.spec.strategy.type == 'RollingUpdate'
        && !(string(variables.new.spec.strategy.rollingUpdate.maxSurge) in ['0', '0%'])
        && variables.replicas > 0 && variables.oldReplicas > 0
        && variables.old.status.?availableReplicas.orValue(0) + variables.old.status.?unavailableReplicas.orValue(0)
          <= variables.oldReplicas
    # A paused Deployment may have got its new template before the failover.
    - name: beginsRollout
      expression: >-
        variables.new.spec.template != variables.old.spec.template
        || variables.old.spec.?paused.orValue(false) && !variables.new.spec.?paused.orValue(false)
          && variables.old.status.?updatedReplicas.orValue(0) < variables.oldReplicas
  validations:
    - expression: "request.kind.kind == 'Scale' || !(variables.isHeld && variables.canSurge && variables.beginsRollout)"
      reason: Forbidden
      messageExpression: >-
        'deployment/' + request.name + ' is failing over, or its failover has left it a single node, so a RollingUpdate '
        + 'would start a second server on its disk. Set the strategy Recreate, which restarts nothing, and repeat the '
        + 'change: `kubectl -n ' + request.namespace + ' patch deployment/' + request.name
        + ' -p \'{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}\'`. '
        + 'If you apply a manifest, put that strategy into it too'
    - expression: "!variables.isHeld || variables.replicas <= 1 || variables.replicas <= variables.oldReplicas"
      reason: Forbidden
      messageExpression: >-
        'deployment/' + request.name + ' is failing over, or its failover has left it a single node, so another replica '
        + 'would be a second server on its disk. If its pods may write together, run `kubectl -n ' + request.namespace
        + ' annotate deployment/' + request.name + ' hamgr.io/allow-shared-disk=true`, and repeat the change a few seconds later'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgr-rollouts
  labels: {app.kubernetes.io/name: hamgr}
spec:
  policyName: hamgr-rollouts
  validationActions: [Deny]
  paramRef:
    selector:
      matchExpressions: [{key: hamgr.io/held-rollouts, operator: Exists}]
    parameterNotFoundAction: Allow
---
# Refuses changes that would start a single server on a disk of a replicated set or on a stale disk, or that would send
# a set's writers to a replica (Kubernetes 1.30 or newer; docs/modes/replication.md, "Manifests and stale disks").
# The parameters are the claims with the label hamgr.io/set, so other namespaces are not affected, and hamgr need not
# run. An update passes unless it makes things worse. The policies outlive `helm uninstall`, as the stale disks do.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgr-sets-workloads
  labels: {hamgr.io/guards: sets}
  annotations: {helm.sh/resource-policy: keep}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: PersistentVolumeClaim}
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [deployments, statefulsets, deployments/scale, statefulsets/scale]
  variables:
    - name: claim
      expression: params.metadata.name
    - name: marks
      expression: params.metadata.?annotations.orValue({})
    - name: copy
      expression: variables.marks[?'hamgr.io/copy'].orValue('')
    - name: workload
      expression: "(request.resource.resource == 'deployments' ? 'deployment/' : 'statefulset/') + dyn(object).metadata.name"
    - name: ordinal
      expression: >-
        variables.claim.matches('-[0-9]{1,9}$') ? int(variables.claim.substring(variables.claim.lastIndexOf('-') + 1)) : -1
    # A scale request has no template, so the claim names its workload.
    - name: scalesOntoClaim
      expression: >-
        variables.marks[?'hamgr.io/set-workload'].orValue('') == variables.workload
        && dyn(object).spec.?replicas.orValue(0) > dyn(oldObject).spec.?replicas.orValue(0)
        && (variables.copy == 'member'
        || request.resource.resource == 'statefulsets' && dyn(object).spec.replicas > variables.ordinal)
    # For the new and the old object. 3: its pod writes to the claim. 2: only hamgr's gate prevents that.
    # 1: it names a stale claim, and a scale request would start it.
    - name: danger
      expression: >-
        [dyn(object), dyn(oldObject)].map(o, o == null ? 0 : [o.spec.template.spec].map(pod, [
          pod.?volumes.orValue([]).exists(v, v.?persistentVolumeClaim.claimName.orValue('') == variables.claim
            && !v.persistentVolumeClaim.?readOnly.orValue(false)
            && pod.containers.exists(c, c.?volumeMounts.orValue([]).exists(m, m.name == v.name && !m.?readOnly.orValue(false))))
          || o.spec.?volumeClaimTemplates.orValue([]).exists(t,
            variables.claim == t.metadata.name + '-' + o.metadata.name + '-' + string(variables.ordinal)
            && variables.ordinal >= o.spec.?ordinals.?start.orValue(0)
            && variables.ordinal < o.spec.?ordinals.?start.orValue(0) + o.spec.replicas)
        ].map(writes, !writes ? 0 : o.spec.replicas == 0 ? (variables.copy == 'stale' ? 1 : 0)
          : pod.?schedulingGates.orValue([]).exists(g, g.name == 'hamgr.io/adopted') ? 2 : 3)[0])[0])
    - name: isWorse
      expression: "request.kind.kind == 'Scale' ? variables.scalesOntoClaim : variables.danger[0] > variables.danger[1]"
  validations:
    - expression: "variables.copy != 'member' || !variables.isWorse"
      reason: Forbidden
      messageExpression: >-
        variables.marks[?'hamgr.io/set-namespace'].orValue(request.namespace) != request.namespace
        ? 'claim ' + variables.claim + ' is a copy from a replicated set, and needs a recovery. To start a single server, run
        `kubectl hamgr use-disk ' + variables.marks[?'hamgr.io/primary-claim'].orValue(variables.claim) + ' -n ' + request.namespace + '`'
        : 'claim ' + variables.claim + ' belongs to a replicated set, and a single server on it could miss or lose writes.
        Keep replicas: 0 in the manifest. To go back to one server, run `kubectl hamgr unreplicate '
        + variables.marks[?'hamgr.io/set-workload'].orValue(variables.workload) + ' -n ' + request.namespace
        + '`, or `release` for a set that you wrote yourself'
    - expression: "variables.copy != 'stale' || !variables.isWorse"
      reason: Forbidden
      messageExpression: >-
        'claim ' + variables.claim + ' is stale: the database went on with '
        + variables.marks[?'hamgr.io/primary-claim'].orValue('another claim') + '. Use only that claim in the manifest.
        If it is lost for good, run `kubectl hamgr use-disk ' + variables.claim + ' --accept-loss -n ' + request.namespace + '`'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgr-sets-services
  labels: {hamgr.io/guards: sets}
  annotations: {helm.sh/resource-policy: keep}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: PersistentVolumeClaim}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [services]}
  variables:
    - name: marks
      expression: params.metadata.?annotations.orValue({})
    - name: labels
      expression: variables.marks[?'hamgr.io/set-pods'].orValue('').split(',')
    - name: ports
      expression: variables.marks[?'hamgr.io/set-ports'].orValue('').split(',')
    # For the new and the old object: whether it leads to the SQL port of all instances. The labels include no role.
    - name: exposes
      expression: >-
        [dyn(object), dyn(oldObject)].map(s, s != null && has(s.spec.selector) && size(s.spec.selector) > 0
        && s.spec.?type.orValue('') != 'ExternalName'
        && s.metadata.?annotations[?'hamgr.io/any-role'].orValue('') != 'true'
        && s.spec.selector.all(key, key + '=' + s.spec.selector[key] in variables.labels)
        && (!has(s.spec.ports) || s.spec.ports.exists(p, string(p.targetPort) in variables.ports)))
  validations:
    - expression: "variables.marks[?'hamgr.io/copy'].orValue('') != 'member' || !variables.exposes[0] || variables.exposes[1]"
      reason: Forbidden
      messageExpression: >-
        'this selector would send clients to a replica of the set on claim ' + params.metadata.name + ', where writes
        fail or are lost. Add `hamgr.io/role: active` to it, or the annotation `hamgr.io/any-role: "true"` if no client
        writes. To go back to one server, run `kubectl hamgr unreplicate '
        + variables.marks[?'hamgr.io/set-workload'].orValue('KIND/NAME') + ' -n ' + request.namespace
        + '`, or `release` for a set that you wrote yourself'
---
# For bare pods and other controllers. Backups and restores pass: a Job, or a pod without any label of the set's pods.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgr-sets-pods
  labels: {hamgr.io/guards: sets}
  annotations: {helm.sh/resource-policy: keep}
spec:
  # No failover of any workload may wait for an API server that has not listed the claims yet.
  failurePolicy: Ignore
  paramKind: {apiVersion: v1, kind: PersistentVolumeClaim}
  matchConstraints:
    objectSelector:
      matchExpressions: [{key: hamgr.io/cluster, operator: DoesNotExist}]
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  variables:
    - name: copy
      expression: params.metadata.?annotations[?'hamgr.io/copy'].orValue('')
    - name: labels
      expression: params.metadata.?annotations[?'hamgr.io/set-pods'].orValue('').split(',')
  validations:
    - expression: >-
        variables.copy == '' || object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'Job')
        || !object.metadata.?labels.orValue({}).exists(key, key + '=' + object.metadata.labels[key] in variables.labels)
        || !object.spec.?volumes.orValue([]).exists(v, v.?persistentVolumeClaim.claimName.orValue('') == params.metadata.name
        && !v.persistentVolumeClaim.?readOnly.orValue(false)
        && object.spec.containers.exists(c, c.?volumeMounts.orValue([]).exists(m, m.name == v.name && !m.?readOnly.orValue(false))))
      reason: Forbidden
      messageExpression: >-
        'claim ' + params.metadata.name + (variables.copy == 'stale' ? ' is stale' : ' belongs to a replicated set')
        + ', and a server on it could miss or lose writes. For a backup or a restore, use a Job or a pod without the labels of the
        database. After a disaster, see `kubectl hamgr use-disk ' + params.metadata.name + ' --dry-run -n ' + request.namespace + '`'
---
# `kubectl replace` with a claim that names its volume would drop the marks, together with Kubernetes' own annotations.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgr-sets-claims
  labels: {hamgr.io/guards: sets}
  annotations: {helm.sh/resource-policy: keep}
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchExpressions: [{key: hamgr.io/set, operator: Exists}]
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [persistentvolumeclaims]}
  validations:
    - expression: >-
        !['hamgr.io/copy', 'pv.kubernetes.io/bind-completed'].all(key,
        oldObject.metadata.?annotations[?key].hasValue() && !object.metadata.?annotations[?key].hasValue())
      reason: Forbidden
      message: replacing this claim would remove the marks that keep a stale disk from serving. Use `kubectl apply`
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgr-sets-workloads
  labels: {hamgr.io/guards: sets}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: hamgr-sets-workloads
  validationActions: [Deny]
  paramRef:
    selector:
      matchExpressions: [{key: hamgr.io/set, operator: Exists}]
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgr-sets-services
  labels: {hamgr.io/guards: sets}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: hamgr-sets-services
  validationActions: [Deny]
  paramRef:
    selector:
      matchExpressions: [{key: hamgr.io/set, operator: Exists}]
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgr-sets-pods
  labels: {hamgr.io/guards: sets}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: hamgr-sets-pods
  validationActions: [Deny]
  paramRef:
    selector:
      matchExpressions: [{key: hamgr.io/set, operator: Exists}]
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgr-sets-claims
  labels: {hamgr.io/guards: sets}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: hamgr-sets-claims
  validationActions: [Deny]
---
# hamgrd on every node. It needs no privileges but sight: the node's processes (hostPID) and the kubelet's mounts, read-only, because
# it proves from them that a disk was let go. It has the host's network, so that it works when the cluster's own does not.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: hamgr
  namespace: hamgr-system
  labels:
    app.kubernetes.io/name: hamgr
    app.kubernetes.io/instance: hamgr
    app.kubernetes.io/version: "0.10.0"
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
        app.kubernetes.io/version: "0.10.0"
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/component: hamgrd
      annotations:
        checksum/settings: 5ac2f217f70ed7709eae3db9944939165220de7dfb8f6eaeacc38d274c2d4faf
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
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: hamgrd
          image: "hamgr:0.10.0"
          imagePullPolicy: IfNotPresent
          # For the doctor, which quotes why a container has crashed.
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: HAMGR_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: HAMGR_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: HAMGR_RELEASE
              value: "hamgr"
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
    app.kubernetes.io/version: "0.10.0"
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
  namespace: hamgr-system
  labels:
    app.kubernetes.io/name: hamgr
    app.kubernetes.io/instance: hamgr
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
spec:
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
---
# For users of `kubectl hamgr status`, `why`, `incident` and `events`. It shows the workloads of all namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgr-viewer
  namespace: hamgr-system
  labels:
    app.kubernetes.io/name: hamgr
    app.kubernetes.io/instance: hamgr
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [hamgr-status-main], verbs: [get]}
  # The leader renews this Lease more often than it rewrites an unchanged status.
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: ["main"], verbs: [get]}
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
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: hamgr
  namespace: hamgr-system
  labels:
    app.kubernetes.io/name: hamgr
    app.kubernetes.io/instance: hamgr
    app.kubernetes.io/version: "0.10.0"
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
