{{- $metrics := dict "listen" (printf "[::]:%d" (int .Values.metricsPort)) }}
{{- $own := dict "cluster" (toString .Values.cluster) "metrics" $metrics }}
{{- $installed := dig "data" "hamgrd.yaml" "{}" (lookup "v1" "ConfigMap" .Release.Namespace .Release.Name) | fromYaml }}
{{- if include "hamgr.isLight" . }}
{{- $own = merge $own (dict "store" "kubernetes" "kubernetes" (dict "namespace" .Release.Namespace)) }}
{{- $_ := set $own "host-access" false }}
{{- if not (regexMatch "^([1-9][0-9]*(s|min)?)?$" (toString (.Values.statusRefresh | default ""))) }}
{{- fail "statusRefresh must be a duration such as 10s or 60s" }}
{{- end }}
{{- $_ := set $own "times" (dict "status-refresh" (.Values.statusRefresh | default "60s")) }}
{{- else }}
{{- $endpoints := include "hamgr.etcdEndpoints" . | fromYamlArray }}
{{- $_ := set $own "etcd" (dict "endpoints" $endpoints "ca" "etcd/ca.crt" "cert" "etcd/tls.crt" "key" "etcd/tls.key") }}
{{- if include "hamgr.isOn" .Values.nodeBootId }}{{ $_ := set $own "boot-id-file" "/node/boot_id" }}{{ end }}
{{- end }}
{{- with include "hamgr.powerFence" . }}
{{- $params := ternary (dict "credentials_path" "/etc/hamgr-power-fence") dict (eq . "secret") }}
{{- $_ := set $own "power-fence" (dict "enabled" true "params" $params) }}
{{- end }}
{{- if .Values.resetConnections }}{{ $_ := set $own "reset-connections" true }}{{ end }}
{{- if include "hamgr.isOn" .Values.replaceDns }}{{ $_ := set $own "replace-dns" true }}{{ end }}
{{- with .Values.replaceDeployments }}{{ $_ := set $own "replace-deployments" . }}{{ end }}
{{- $values := (include "hamgr.checkedValues" . | fromJson).value }}
{{- with $values.site }}{{ $own = merge $own (dict "alerts" (dict "site" (include "hamgr.text" .))) }}{{ end }}
{{- with (include "hamgr.presets" . | fromJson).ping }}{{ $own = merge $own (dict "alerts" (dict "ping-url" .)) }}{{ end }}
{{- $settings := mergeOverwrite $own ($values.settings | default dict) }}
{{- if and .Release.IsUpgrade $installed.cluster (ne (toString $installed.cluster) (toString $settings.cluster)) }}
{{- fail (printf "`cluster` cannot change, because hamgr keeps its records under that name. Set `cluster: %v` in your values file. To name the site in messages, add `site: %v`" $installed.cluster $settings.cluster) }}
{{- end }}
{{- if and (or $values.caSecret $values.alertPrograms) (kindIs "slice" (dig "alerts" "directories" "" $settings)) }}
{{- $_ := set $settings.alerts "directories" (append $settings.alerts.directories "/etc/hamgr/alerts" | uniq) }}
{{- end }}
{{- with $private := include "hamgr.privateFenceParams" . | fromJsonArray }}
# hamgrd reads its settings here, because they have the power fence's keys. The ConfigMap has the rest, for the commands.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $.Release.Name }}-settings
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" $ | nindent 4 }}
data:
  hamgrd.yaml: {{ toYaml $settings | b64enc }}
---
{{- range $section := pick $settings "power-fence" "power_fence" }}
{{- range $private }}{{ $_ := unset ($section.params | default dict) . }}{{ end }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
data:
  hamgrd.yaml: |
    {{- toYaml $settings | nindent 4 }}
