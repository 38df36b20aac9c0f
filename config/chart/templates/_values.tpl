{{/* A single value as text. Helm reads every number as a float, and would print 20270102 as 2.0270102e+07. */}}
{{- define "hamgr.text" -}}
{{ kindIs "float64" . | ternary (toJson .) (toString .) }}
{{- end }}

{{/* As JSON: `value`, the values without what is ignored, and `warnings` about that. Fails for an invalid value. */}}
{{- define "hamgr.checkedValues" -}}
{{- if not .checkedValues }}
{{- $schema := .Files.Get "files/values.schema.json" | fromJson }}
{{- $call := dict "value" (toJson .Values | fromJson) "schema" $schema "path" "" "notes" dict }}
{{- include "hamgr.checkValue" $call }}
{{- $_ := dict "value" $call.value "warnings" (keys $call.notes | sortAlpha) | toJson | set . "checkedValues" }}
{{- end }}
{{- .checkedValues }}
{{- end }}

{{/*
Compares .value with .schema, whose keywords tools/chart_schema.py explains. Cleans .value, or sets .isIgnored, and adds
warnings to the keys of .notes. No message shows a value, which may hold a token.
*/}}
{{- define "hamgr.checkValue" -}}
{{- $kind := get .schema "x-kind" }}
{{- $pattern := get .schema "x-pattern" }}
{{- $shared := dict "isStrict" (or .isStrict (get .schema "x-strict")) }}
{{- $problem := "" }}
{{- if and (eq $kind "slice") (kindIs "string" .value) .value }}{{ $_ := set . "value" (list .value) }}{{ end }}
{{- if or (and $kind (empty .value) (ne (toJson .value) "false")) (and $pattern (has (toJson .value) (list "null" `""`))) }}
  {{- $_ := set . "isIgnored" true }}
{{- else if and $kind (not (kindIs $kind .value)) }}
  {{- $problem = printf "must be a %s" (eq $kind "map" | ternary "mapping" "list") }}
{{- else if and $pattern (not (regexMatch $pattern (include "hamgr.text" .value))) }}
  {{- $problem = printf "must be %s" (get .schema "x-expected") }}
  {{- if not (or (kindIs "map" .value) (kindIs "slice" .value)) }}{{ fail (printf "%s %s" .path $problem) }}{{ end }}
{{- else if and (get .schema "x-flag") (eq (toJson .value) `"false"`) }}
  {{- $_ := set .notes (printf "%s is the text \"false\", which counts as true. Remove the quotes." .path) true }}
{{- else if and (kindIs "map" .value) .schema.properties }}
  {{- range $key, $value := .value }}
    {{- $path := printf "%s.%s" $.path $key | trimPrefix "." }}
    {{- /* hamgrd also reads its settings with underscores. */}}
    {{- with get $.schema.properties (hasPrefix "settings." $path | ternary (replace "_" "-" $key) $key) }}
      {{- $call := merge (dict "value" $value "schema" . "path" $path "notes" $.notes) $shared }}
      {{- include "hamgr.checkValue" $call }}
      {{- if $call.isIgnored }}{{ $_ := unset $.value $key }}{{ else }}{{ $_ := set $.value $key $call.value }}{{ end }}
    {{- else }}
      {{- $hint := "" }}
      {{- range keys $.schema.properties | sortAlpha | reverse }}
        {{- if hasPrefix (regexReplaceAll "[-_]" (lower $key) "" | trunc 9) (lower . | replace "-" "") }}{{ $hint = printf " Did you mean %s?" . }}{{ end }}
      {{- end }}
      {{- $_ := set $.notes (printf "%s is unknown, and is ignored.%s" $path $hint) true }}
      {{- $_ := unset $.value $key }}
    {{- end }}
  {{- end }}
  {{- range $keys := get .schema "x-required" | default list }}
    {{- $hasOne := false }}
    {{- range $keys }}{{ $hasOne = or $hasOne (hasKey $.value .) }}{{ end }}
    {{- if not $hasOne }}{{ $problem = printf "needs the key %s" (join " or " $keys) }}{{ end }}
  {{- end }}
{{- else if and (kindIs "slice" .value) .schema.items }}
  {{- $kept := list }}
  {{- range $index, $value := .value }}
    {{- $call := merge (dict "value" $value "schema" $.schema.items "path" (printf "%s[%d]" $.path $index) "notes" $.notes) $shared }}
    {{- include "hamgr.checkValue" $call }}
    {{- if not $call.isIgnored }}{{ $kept = append $kept $call.value }}{{ end }}
  {{- end }}
  {{- $_ := set . "value" $kept }}
{{- end }}
{{- if and $problem $shared.isStrict }}
  {{- fail (printf "%s %s" .path $problem) }}
{{- else if $problem }}
  {{- $_ := set .notes (printf "%s is ignored: it %s." .path $problem) true }}
  {{- $_ := set . "isIgnored" true }}
{{- end }}
{{- end }}

{{- define "hamgr.image" -}}
{{ .Values.image.repository }}:{{ include "hamgr.text" (.Values.image.tag | default .Chart.AppVersion) }}
{{- end }}

{{/* image.pullSecrets and imagePullSecrets, as JSON for a pod. */}}
{{- define "hamgr.pullSecrets" -}}
{{- $values := (include "hamgr.checkedValues" . | fromJson).value }}
{{- $all := list }}
{{- range concat ($values.image.pullSecrets | default list) ($values.imagePullSecrets | default list) | compact }}
{{- $all = append $all (kindIs "map" . | ternary . (dict "name" (include "hamgr.text" .))) }}
{{- end }}
{{- uniq $all | toJson }}
{{- end }}
