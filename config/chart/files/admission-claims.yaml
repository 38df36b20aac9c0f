# Optional: lets only hamgr's pods use its databases' claims (Kubernetes 1.30 or newer). hamgr starts nothing
# while another pod uses the disk, but only this policy keeps a later pod on the same node from mounting it.
# docs/modes/pods.md, "Other users of a disk". The claims are the keys of a ConfigMap in each namespace that has some.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hamgr-claims
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: ConfigMap
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    - name: not-hamgr-itself
      expression: "request.userInfo.username != 'system:serviceaccount:hamgr-system:hamgrd'"
  validations:
    - expression: >-
        !has(params.data) || !has(object.spec.volumes) || object.spec.volumes.all(v,
        !has(v.persistentVolumeClaim) || !(v.persistentVolumeClaim.claimName in params.data))
      message: "a claim of this pod belongs to hamgr: a second pod with it could destroy the data"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hamgr-claims
spec:
  policyName: hamgr-claims
  validationActions: [Deny]
  # In the namespace of the pod; where there is none, everything is allowed.
  paramRef:
    name: hamgr-claims
    parameterNotFoundAction: Allow
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: hamgr-claims
  namespace: default
data:
  mariadb-data: "disk of the resource mariadb-disk"
