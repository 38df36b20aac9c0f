{{- $readsSecrets := or (kindIs "invalid" .Values.readSecrets) (include "hamgr.isOn" .Values.readSecrets | empty | not) }}
{{- if not (kindIs "bool" (.Values.protectOnly | default false)) }}
{{- fail "protectOnly must be true or false, without quotes" }}
{{- else if .Values.protectOnly }}
{{- if include "hamgr.isOn" .Values.snapshots }}{{ fail "snapshots are for adopted databases and sets: set snapshots=false or protectOnly=false" }}{{ end }}
{{- range $namespace := .Values.namespaces }}
{{- range (lookup "v1" "Pod" $namespace "").items }}
{{- if eq (dig "metadata" "labels" "hamgr.io/cluster" "" .) (toString $.Values.cluster) }}
{{- fail (printf "hamgr runs pod %s/%s, and with protectOnly it could not start it again: set protectOnly=false, or first give the workload back with `kubectl hamgr release` or `unreplicate`" $namespace .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- $manifests := include "hamgr.manifests" (list . "files/protect-only.yaml") }}
{{ ternary $manifests (replace "[secrets, configmaps]" "[configmaps]" $manifests) $readsSecrets }}
{{- else if not $readsSecrets }}
{{- fail "without protectOnly, hamgrd reads the passwords of adopted databases and sets: set readSecrets=true or protectOnly=true" }}
{{- end }}
