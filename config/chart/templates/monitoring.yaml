{{- if include "hamgr.isOn" .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "hamgr.selector" . | nindent 6 }}
      app.kubernetes.io/component: hamgrd
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
---
{{- if include "hamgr.runsEtcd" . }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}-etcd
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "hamgr.selector" . | nindent 6 }}
      app.kubernetes.io/component: etcd
  podMetricsEndpoints:
    - port: metrics
      interval: 30s
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "files/prometheus-rules.yaml" | nindent 2 }}
{{- end }}
{{- if include "hamgr.isOn" .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-dashboard
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
    grafana_dashboard: "1"
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  hamgr.json: |-
    {{- .Files.Get "files/grafana-dashboard.json" | trim | nindent 4 }}
{{- end }}
