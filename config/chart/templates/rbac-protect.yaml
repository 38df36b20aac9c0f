{{- if include "hamgr.isOn" .Values.protectAllNamespaces }}
# Enough to fence protected pods. hamgrd can create no pod and read no Secret outside `namespaces`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hamgrd-protect
rules:
  - {apiGroups: [""], resources: [pods], verbs: [patch, delete]}
  - {apiGroups: [""], resources: [events], verbs: [list]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list]}
  - {apiGroups: [batch], resources: [cronjobs, jobs], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: hamgrd-protect
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: hamgrd-protect}
subjects:
  - {kind: ServiceAccount, name: hamgrd, namespace: {{ .Release.Namespace }}}
{{- end }}
