{{/* A single value as text. Helm reads every number as a float, and would print 20270102 as 2.0270102e+07. */}}
{{- define "hamgr.text" -}}
{{ kindIs "float64" . | ternary (toJson .) (toString .) }}
{{- end }}

{{/* Non-empty if the value says yes. To a template, any text is true, so a quoted "no" would grant a right. */}}
{{- define "hamgr.isOn" -}}
{{ if has (toString . | trim | lower) (list "true" "yes" "y" "on" "1") }}true{{ end }}
{{- end }}

{{/* Non-empty if the value says no. A guard stays on unless it does. */}}
{{- define "hamgr.isOff" -}}
{{ if has (toString . | trim | lower) (list "false" "no" "n" "off" "0") }}true{{ end }}
{{- end }}

{{/*
As JSON: `value`, the values without what is ignored; `warnings` about keys and shapes that the chart does not know; and
`invalid`, what is wrong with each other ignored value, by its path. Fails for a mistake in an x-strict value.
*/}}
{{- define "hamgr.checkedValues" -}}
{{- if not .checkedValues }}
{{- $schema := .Files.Get "files/values.schema.json" | fromJson }}
{{- $call := dict "value" (toJson .Values | fromJson) "schema" $schema "path" "" "notes" dict "invalid" dict }}
{{- include "hamgr.checkValue" $call }}
{{- $_ := dict "value" $call.value "warnings" (keys $call.notes | sortAlpha) "invalid" $call.invalid | toJson | set . "checkedValues" }}
{{- end }}
{{- .checkedValues }}
{{- end }}

{{/*
Compares .value with .schema, whose keywords tools/chart_schema.py explains. Cleans .value, or sets .isIgnored, and adds
to .notes and .invalid. No message shows a value, which may hold a token.
*/}}
{{- define "hamgr.checkValue" -}}
{{- $kind := get .schema "x-kind" }}
{{- $pattern := get .schema "x-pattern" }}
{{- $isStrict := or .isStrict (get .schema "x-strict") }}
{{- $problem := "" }}
{{- $isInvalid := false }}
{{- if and (eq $kind "slice") (kindIs "string" .value) .value }}{{ $_ := set . "value" (list .value) }}{{ end }}
{{- if or (and $kind (empty .value) (ne (toJson .value) "false")) (and $pattern (has (toJson .value) (list "null" `""`))) }}
  {{- $_ := set . "isIgnored" true }}
{{- else if and $kind (not (kindIs $kind .value)) }}
  {{- $problem = printf "must be a %s" (eq $kind "map" | ternary "mapping" "list") }}
{{- else if and $pattern (not (regexMatch $pattern (include "hamgr.text" .value))) }}
  {{- $problem = printf "must be %s" (get .schema "x-expected") }}
  {{- $isInvalid = true }}
{{- else if and (get .schema "x-flag") .value (not (or (include "hamgr.isOn" .value) (include "hamgr.isOff" .value))) }}
  {{- $_ := set .notes (printf "%s must be true or false. As it is, it grants no right and removes no guard." .path) true }}
{{- else if and (kindIs "map" .value) .schema.properties }}
  {{- range $key, $value := .value }}
    {{- $path := printf "%s.%s" $.path $key | trimPrefix "." }}
    {{- /* hamgrd also reads its settings with underscores. */}}
    {{- with get $.schema.properties (hasPrefix "settings." $path | ternary (replace "_" "-" $key) $key) }}
      {{- $call := dict "value" $value "schema" . "path" $path "notes" $.notes "invalid" $.invalid "isStrict" $isStrict }}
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
    {{- $isNamed := false }}
    {{- range $keys }}
      {{- $hasOne = or $hasOne (hasKey $.value .) }}
      {{- $isNamed = or $isNamed (hasKey $.invalid (printf "%s.%s" $.path .)) }}
    {{- end }}
    {{- if and (not $hasOne) $isNamed }}{{ $_ := set $ "isIgnored" true }}
    {{- else if not $hasOne }}{{ $problem = printf "needs the key %s" (join " or " $keys) }}{{ end }}
  {{- end }}
  {{- with get .schema "x-exclusive" }}
    {{- if and (get $.value (first .)) (get $.value (last .)) }}
      {{- $problem = printf "must not have both %s" (join " and " .) }}
      {{- $isInvalid = true }}
    {{- end }}
  {{- end }}
  {{- if and (hasKey .value "id") (has (toString .value.id) (.takenIds | default list)) }}
    {{- $problem = "must have an id that no earlier entry has" }}
    {{- $isInvalid = true }}
  {{- end }}
{{- else if and (kindIs "slice" .value) .schema.items }}
  {{- $kept := list }}
  {{- $ids := list }}
  {{- range $index, $value := .value }}
    {{- $path := printf "%s[%d]" $.path $index }}
    {{- $call := dict "value" $value "schema" $.schema.items "path" $path "notes" $.notes "invalid" $.invalid "isStrict" $isStrict "takenIds" $ids }}
    {{- include "hamgr.checkValue" $call }}
    {{- if not $call.isIgnored }}
      {{- $kept = append $kept $call.value }}
      {{- if kindIs "map" $call.value }}{{ $ids = append $ids (toString $call.value.id) }}{{ end }}
    {{- end }}
  {{- end }}
  {{- if and .value (not $kept) }}{{ $_ := set . "isIgnored" true }}{{ end }}
  {{- $_ := set . "value" $kept }}
{{- end }}
{{- if $problem }}
  {{- if $isStrict }}{{ fail (printf "%s %s" .path $problem) }}
  {{- else if $isInvalid }}{{ $_ := set .invalid .path $problem }}
  {{- else }}{{ $_ := set .notes (printf "%s is ignored: it %s." .path $problem) true }}{{ end }}
  {{- $_ := set . "isIgnored" true }}
{{- end }}
{{- end }}

{{/* image.repository may end with a tag or a digest of its own. */}}
{{- define "hamgr.image" -}}
{{- $repository := toString .Values.image.repository }}
{{- if not (regexMatch ":[^/]*$" $repository) }}
{{- $repository }}:{{ include "hamgr.text" (.Values.image.tag | default .Chart.AppVersion) }}
{{- else if .Values.image.tag }}
{{- fail (printf "image.repository %s has a tag already: remove it there, or remove image.tag" $repository) }}
{{- else }}
{{- $repository }}
{{- end }}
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
