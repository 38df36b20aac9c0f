{{- with include "hamgr.isOff" .Values.attacherLease | empty | ternary .Values.attacherLease "" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd-attacher-lease
  namespace: kube-system
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ quote . }}], verbs: [get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hamgrd-attacher-lease
  namespace: kube-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hamgrd-attacher-lease}
subjects:
  - {kind: ServiceAccount, name: hamgrd, namespace: {{ $.Release.Namespace }}}
{{- end }}
