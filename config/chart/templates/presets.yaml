{{- with (include "hamgr.presets" . | fromJson).file }}
# A Secret, because the parameters of fence devices and alerts may be passwords.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $.Release.Name }}-presets
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" $ | nindent 4 }}
data:
  presets.yaml: {{ toYaml . | b64enc }}
{{- end }}
