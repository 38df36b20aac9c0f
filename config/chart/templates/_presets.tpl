{{/*
What the values fencing, options and alerts become, as JSON:
  file     hamgrd's presets.yaml, for a Secret. Its section `ignored` has the invalid values, so that the status names them too
  urls     the webhooks' URLs by alert, which go into a Secret because they hold tokens
  ping     the value pingUrl, as a reference to a Secret
  sources  what to mount in /etc/hamgr. All is optional: without it hamgrd still starts, and its status names the alert
  secrets  the Secrets of fence devices, which hamgrd reads through the API
*/}}
{{- define "hamgr.presets" -}}
{{- $checked := include "hamgr.checkedValues" . | fromJson }}
{{- $values := $checked.value }}
{{- $fencing := $values.fencing | default dict }}
{{- $options := $values.options | default dict }}
{{- with $fencing.timeout }}
  {{- if hasKey $options "fencing-timeout" }}{{ $_ := set $checked.invalid "options.fencing-timeout" "must not be set beside fencing.timeout, which means the same" }}{{ end }}
  {{- $_ := set $options "fencing-timeout" . }}
{{- end }}
{{- include "hamgr.checkLevels" (list . $fencing) }}

{{- $secrets := list }}
{{- range $fencing.devices }}
  {{- if kindIs "bool" .action }}{{ $_ := set . "action" "off" }}{{ end }}
  {{- $source := get . "params-from" }}
  {{- if hasPrefix "secret/" $source }}{{ $secrets = append $secrets (trimPrefix "secret/" $source) }}{{ end }}
{{- end }}

{{- $urls := dict }}
{{- $sources := list }}
{{- /* Its URL is kept as a webhook's is, under a key that no alert's id can be. */}}
{{- $ping := dict "id" "0-ping" "webhook" ($values.pingUrl | default "") }}
{{- range append ($values.alerts | default list) $ping }}
  {{- $id := toString .id }}
  {{- $program := toString (.path | default "") }}
  {{- if regexMatch "^[a-z0-9]+://[^/]" (.webhook | default "") }}
    {{- $_ := set $urls $id .webhook }}
    {{- $_ := set . "webhook" (printf "secret/%s-alert-urls/%s" $.Release.Name $id) }}
  {{- end }}
  {{- if hasPrefix "secret/" (.webhook | default "") }}
    {{- $parts := split "/" .webhook }}
    {{- $key := $parts._2 | default "url" }}
    {{- $item := dict "key" $key "path" (printf "secrets/%s/%s" $parts._1 $key) }}
    {{- $sources = append $sources (dict "secret" (dict "name" $parts._1 "optional" true "items" (list $item))) }}
  {{- else if and $values.alertPrograms $program (not (hasPrefix "/" $program)) }}
    {{- $item := dict "key" $program "path" (printf "alerts/%s" $program) "mode" 0550 }}
    {{- $sources = append $sources (dict "configMap" (dict "name" (toString $values.alertPrograms) "optional" true "items" (list $item))) }}
  {{- end }}
{{- end }}
{{- with $values.caSecret }}
  {{- $item := dict "key" "ca.crt" "path" "alerts/ca.crt" }}
  {{- $sources = append $sources (dict "secret" (dict "name" (toString .) "optional" true "items" (list $item))) }}
{{- end }}

{{- $file := dict }}
{{- range $key, $value := dict "options" $options "fencing" (omit $fencing "timeout") "alerts" $values.alerts "ignored" $checked.invalid }}
  {{- if $value }}{{ $_ := set $file $key $value }}{{ end }}
{{- end }}
{{- dict "file" $file "urls" $urls "ping" $ping.webhook "sources" (uniq $sources) "secrets" (uniq $secrets) | toJson }}
{{- end }}

{{/* Fails for a fencing level or device that does not exist. Arguments: the root context, and the value fencing. */}}
{{- define "hamgr.checkLevels" -}}
{{- $fencing := last . }}
{{- $devices := list }}
{{- range $fencing.devices }}{{ $devices = append $devices .id }}{{ end }}
{{- $known := concat (list "volume" "node" "manual") $devices }}
{{- if not (include "hamgr.isLight" (first .)) }}{{ $known = append $known "watchdog" }}{{ end }}
{{- range append ($fencing.topology | default list) $fencing }}
  {{- range .levels }}
    {{- $level := kindIs "map" . | ternary . (kindIs "slice" . | ternary (dict "level" "node" "devices" .) (dict "level" .)) }}
    {{- if not (has $level.level $known) }}
      {{- fail (printf "fencing has no level %s: choose from %s" (toJson $level.level) (join ", " $known)) }}
    {{- end }}
    {{- range $level.devices }}
      {{- if not (has . $devices) }}{{ fail (printf "a fencing level names the device %v, which is not in fencing.devices" .) }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
