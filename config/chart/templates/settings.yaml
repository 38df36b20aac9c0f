{{- $metrics := dict "listen" (printf "[::]:%d" (int .Values.metricsPort)) }}
{{- $own := dict "cluster" (toString .Values.cluster) "metrics" $metrics }}
{{- if include "hamgr.isLight" . }}
{{- $own = merge $own (dict "store" "kubernetes" "kubernetes" (dict "namespace" .Release.Namespace)) }}
{{- $_ := set $own "host-access" false }}
{{- with .Values.statusRefresh }}{{ $_ := set $own "times" (dict "status-refresh" .) }}{{ end }}
{{- else }}
{{- $endpoints := include "hamgr.etcdEndpoints" . | fromYamlArray }}
{{- $_ := set $own "etcd" (dict "endpoints" $endpoints "ca" "etcd/ca.crt" "cert" "etcd/tls.crt" "key" "etcd/tls.key") }}
{{- if .Values.nodeBootId }}{{ $_ := set $own "boot-id-file" "/node/boot_id" }}{{ end }}
{{- end }}
{{- with include "hamgr.powerFence" . }}
{{- $params := ternary (dict "credentials_path" "/etc/hamgr-power-fence") dict (eq . "secret") }}
{{- $_ := set $own "power-fence" (dict "enabled" true "params" $params) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
data:
  hamgrd.yaml: |
    {{- mergeOverwrite $own (.Values.settings | default dict) | toYaml | nindent 4 }}
