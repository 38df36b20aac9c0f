{{- with (include "hamgr.presets" . | fromJson).urls }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $.Release.Name }}-alert-urls
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" $ | nindent 4 }}
data:
  {{- range $alert, $url := . }}
  {{ quote $alert }}: {{ b64enc $url }}
  {{- end }}
{{- end }}
