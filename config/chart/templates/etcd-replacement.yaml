{{- if and (include "hamgr.runsEtcd" .) (ge (int .Values.etcd.members) 3) .Values.etcd.replaceAfter }}
{{- if not (regexMatch "^[1-9][0-9]*(s|min|h)$" (toString .Values.etcd.replaceAfter)) }}
{{- fail "etcd.replaceAfter is not a duration: write it like 90s, 5min or 1h" }}
{{- end }}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $pods := list }}
{{- $claims := list }}
{{- range until (int .Values.etcd.members) }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- $claims = append $claims (printf "data-%s-%d" $name .) }}
{{- end }}
# Lets hamgr replace a lost member of etcd. It adds the key initial-cluster-state while the new member joins.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
data:
  replace-after: {{ .Values.etcd.replaceAfter }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}], verbs: [get, patch]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: {{ toJson $claims }}, verbs: [delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: hamgrd, namespace: {{ .Release.Namespace }}}
{{- end }}
