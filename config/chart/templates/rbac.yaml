{{ include "hamgr.manifests" (list . "files/rbac.yaml") }}
{{- if .Values.snapshots }}
{{ include "hamgr.manifests" (list . "files/rbac-snapshots.yaml") }}
{{- end }}
