{{- $endpoints := include "hamgr.etcdEndpoints" . | fromYamlArray }}
{{- $etcd := dict "endpoints" $endpoints "ca" "etcd/ca.crt" "cert" "etcd/tls.crt" "key" "etcd/tls.key" }}
{{- $metrics := dict "listen" (printf "[::]:%d" (int .Values.metricsPort)) }}
{{- $own := dict "cluster" (toString .Values.cluster) "etcd" $etcd "metrics" $metrics }}
{{- if .Values.nodeBootId }}{{ $_ := set $own "boot-id-file" "/node/boot_id" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
data:
  hamgrd.yaml: |
    {{- mergeOverwrite $own (.Values.settings | default dict) | toYaml | nindent 4 }}
