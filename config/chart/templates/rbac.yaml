{{- include "hamgr.checkOnlyRelease" . -}}
{{ include "hamgr.manifests" (list . "files/rbac.yaml") | list . | include "hamgr.withCloudRole" }}
{{- if include "hamgr.isOn" .Values.snapshots }}
{{ include "hamgr.manifests" (list . "files/rbac-snapshots.yaml") }}
{{- end }}
{{- if or (include "hamgr.isOn" .Values.replaceAttacher) (include "hamgr.isOn" .Values.replaceDns) .Values.replaceDeployments }}
{{ include "hamgr.manifests" (list . "files/rbac-attacher.yaml") }}
{{- end }}
