# Reduces hamgrd's rights to those of `hamgr protect` (docs/reference/security.md). The chart's value protectOnly installs this.
# Without the chart, apply it after rbac.yaml, whose last Role it replaces. Repeat the Role for each namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd
  namespace: default
rules:
  # To rehearse a replacement and pull its images, to block a former leader's late requests, and to fence.
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, patch, delete]
  # Why a replacement does not start.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # Whether a policy keeps hamgrd from connecting to a protected pod.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list]
  # To warn when the dump of a database fails or is overdue.
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [list]
  # Whether the Secrets and ConfigMaps that a replacement needs exist, and have its keys. A fence works without this.
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgrd-protect-only-pods
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  matchConditions:
    - name: by-hamgrd
      expression: "request.userInfo.username == 'system:serviceaccount:hamgr-system:hamgrd'"
    # A rehearsal creates nothing. That of a resource's pod must fail like the real request, so that `adopt` refuses.
    - name: no-rehearsal
      expression: "!request.?dryRun.orValue(false) || 'hamgr.io/cluster' in object.metadata.?labels.orValue({})"
  validations:
    - expression: >-
        object.metadata.name.startsWith('hamgr-pull-') && 'hamgr.io/pulls-for' in object.metadata.?labels.orValue({})
      message: with protectOnly, hamgrd creates only pods that pull an image
    # Kubernetes itself copies the topology labels from the node.
    - expression: >-
        object.metadata.?labels.orValue({}).all(key,
        key == 'hamgr.io/pulls-for' || key.startsWith('topology.kubernetes.io/'))
      message: with protectOnly, a pod that pulls an image has no labels by which a Service could select it
    - expression: >-
        object.spec.restartPolicy == 'Never' && !has(object.spec.initContainers) && size(object.spec.containers) == 1
        && object.spec.containers.all(c, c.?command.orValue([]) == ['true'] && !has(c.args) && !has(c.lifecycle)
        && !has(c.startupProbe) && !has(c.livenessProbe) && !has(c.readinessProbe))
      message: with protectOnly, a pod that pulls an image has one container, which runs `true` once
    # EKS adds a projected token to the pods of an account with an IAM role, even if no container mounts it.
    - expression: >-
        object.spec.?volumes.orValue([]).all(volume, has(volume.projected))
        && object.spec.containers.all(c, !has(c.volumeMounts) && !has(c.envFrom)
        && c.?env.orValue([]).all(variable, !has(variable.valueFrom) || has(variable.valueFrom.fieldRef)))
      message: with protectOnly, a pod that pulls an image gets no volume, token or Secret
    - expression: >-
        !object.spec.?hostNetwork.orValue(false) && !object.spec.?hostPID.orValue(false)
        && !object.spec.?hostIPC.orValue(false) && !has(object.spec.resourceClaims)
        && !object.spec.?priorityClassName.orValue('').startsWith('system-')
        && object.spec.containers.all(c, !has(c.ports) && !c.?securityContext.?privileged.orValue(false)
        && size(c.?securityContext.?capabilities.?add.orValue([])) == 0)
      message: with protectOnly, a pod that pulls an image has no privileges and no access to the host
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgrd-protect-only-pods
spec:
  policyName: hamgrd-protect-only-pods
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgrd-protect-only-patches
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods, nodes, nodes/status]}
      - {apiGroups: [storage.k8s.io], apiVersions: [v1], operations: [UPDATE], resources: [volumeattachments]}
  matchConditions:
    - name: by-hamgrd
      expression: "request.userInfo.username == 'system:serviceaccount:hamgr-system:hamgrd'"
  variables:
    - name: isNode
      expression: "request.resource.resource == 'nodes'"
    # Each of the following has two entries: before the patch, and after it.
    - name: states
      expression: "[dyn(oldObject), dyn(object)]"
    - name: labels
      expression: "variables.states.map(state, state.metadata.?labels.orValue({}))"
    - name: annotations
      expression: "variables.states.map(state, state.metadata.?annotations.orValue({}))"
    - name: taints
      expression: "variables.states.map(state, state.spec.?taints.orValue([]))"
    - name: foreignTaints
      expression: >-
        variables.taints.map(taints, taints.filter(taint, !taint.key.startsWith('hamgr.io/')
        && !(taint.key == 'node.kubernetes.io/out-of-service' && taint.?value.orValue('') == 'hamgr')))
  validations:
    - expression: >-
        ['ownerReferences', 'finalizers'].all(key, variables.states[0].metadata[?key] == variables.states[1].metadata[?key])
        && variables.labels.all(labels, labels.all(key,
        variables.isNode && key == 'hamgr.io/held-rollouts' || variables.labels[0][?key] == variables.labels[1][?key]))
      message: with protectOnly, hamgrd changes no labels, owners or finalizers, except a node's hamgr.io/held-rollouts
    - expression: >-
        variables.annotations.all(annotations, annotations.all(key,
        key.startsWith('hamgr.io/') || variables.annotations[0][?key] == variables.annotations[1][?key]))
      message: with protectOnly, hamgrd changes only annotations that begin with hamgr.io/
    - expression: >-
        variables.states.all(state, state.spec.all(key,
        key == 'taints' || variables.states[0].spec[?key] == variables.states[1].spec[?key]))
      message: with protectOnly, hamgrd changes nothing in a spec except a node's taints
    - expression: >-
        variables.foreignTaints[0] == variables.foreignTaints[1]
        && variables.taints[1].all(taint, taint.effect != 'NoExecute' || taint in variables.taints[0])
      message: with protectOnly, hamgrd changes only its own taints, and sets none with the effect NoExecute
    - expression: >-
        !variables.isNode || variables.states.all(state, state.status.all(key,
        key in ['volumesInUse', 'volumesAttached'] || variables.states[0].status[?key] == variables.states[1].status[?key]))
      message: with protectOnly, hamgrd changes only volumesInUse and volumesAttached in a node's status
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgrd-protect-only-patches
spec:
  policyName: hamgrd-protect-only-patches
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgrd-protect-only-snapshots
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [snapshot.storage.k8s.io], apiVersions: ["*"], operations: [DELETE], resources: [volumesnapshots]}
  matchConditions:
    - name: by-hamgrd
      expression: "request.userInfo.username == 'system:serviceaccount:hamgr-system:hamgrd'"
  validations:
    - expression: "oldObject.metadata.?labels[?'hamgr.io/snapshot'].orValue('') == 'scheduled'"
      message: with protectOnly, hamgrd deletes only its scheduled snapshots
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgrd-protect-only-snapshots
spec:
  policyName: hamgrd-protect-only-snapshots
  validationActions: [Deny]
