{{ include "hamgr.manifests" (list . "files/rbac.yaml") | list . | include "hamgr.withCloudRole" }}
{{- if .Values.snapshots }}
{{ include "hamgr.manifests" (list . "files/rbac-snapshots.yaml") }}
{{- end }}
{{- if .Values.replaceAttacher }}
{{ include "hamgr.manifests" (list . "files/rbac-attacher.yaml") }}
{{- end }}
