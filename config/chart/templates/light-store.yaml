{{- include "hamgr.checkProfile" . }}
{{- if include "hamgr.isLight" . }}
{{- $store := printf "hamgr-store-%v" .Values.cluster }}
{{- $settings := .Values.settings | default dict }}
{{- if or (has (get $settings "self-fencing") (list "kill" "watchdog")) (hasKey $settings "executor") }}
{{- fail "self-fencing and the executor need etcd and the host: remove them from settings, or use profile=etcd" }}
{{- end }}
{{- if not (include "hamgr.omitsSecrets" .) }}
# All of hamgr's keys, which hamgrd fills in. Like etcd's disks, they outlive `helm uninstall`.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $store }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
{{- end }}
---
# hamgrd creates the store, and restores one that was deleted.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd-create-store
  namespace: {{ $.Release.Namespace }}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $store }}], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hamgrd-create-store
  namespace: {{ $.Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hamgrd-create-store}
subjects:
  - {kind: ServiceAccount, name: hamgrd, namespace: {{ .Release.Namespace }}}
---
# The store, for hamgrd and for the users of `kubectl hamgr`. Whoever has this Role decides what hamgr does.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgr-operator
  namespace: {{ $.Release.Namespace }}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $store }}], verbs: [get, list, watch, patch]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [hamgr-cluster-files], verbs: [get, patch]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hamgrd-store
  namespace: {{ $.Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hamgr-operator}
subjects:
  - {kind: ServiceAccount, name: hamgrd, namespace: {{ .Release.Namespace }}}
  {{- if not .Values.protectOnly }}
  # The hook of `helm uninstall`.
  - {kind: ServiceAccount, name: {{ .Release.Name }}-release, namespace: {{ .Release.Namespace }}}
  {{- end }}
{{- end }}
