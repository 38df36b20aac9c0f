{{ include "hamgr.manifests" (list . "files/rbac.yaml") | list . | include "hamgr.withCloudRole" }}
{{- if .Values.snapshots }}
{{ include "hamgr.manifests" (list . "files/rbac-snapshots.yaml") }}
{{- end }}
{{- if or .Values.replaceAttacher (eq (toString .Values.replaceDns) "true") }}
{{ include "hamgr.manifests" (list . "files/rbac-attacher.yaml") }}
{{- end }}
