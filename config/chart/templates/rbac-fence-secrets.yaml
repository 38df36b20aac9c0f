{{- with (include "hamgr.presets" . | fromJson).secrets }}
# hamgrd may read the Secrets that fencing.devices names.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd-fence-secrets
  namespace: {{ $.Release.Namespace }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: {{ toJson . }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hamgrd-fence-secrets
  namespace: {{ $.Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hamgrd-fence-secrets}
subjects:
  - {kind: ServiceAccount, name: hamgrd, namespace: {{ $.Release.Namespace }}}
{{- end }}
