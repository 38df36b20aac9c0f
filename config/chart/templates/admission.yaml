{{- if include "hamgr.isOn" .Values.admissionPolicies }}
{{ include "hamgr.manifests" (list . "files/admission.yaml") | replace "['default']" (printf "['%s']" (join "', '" .Values.namespaces)) }}
{{ include "hamgr.manifests" (list . "files/admission-claims.yaml") }}
{{- end }}
{{- /* `helm upgrade --reuse-values` brings no new defaults, so only an explicit false leaves them out. */}}
{{- if not (include "hamgr.isOff" .Values.guardSets) }}
{{ include "hamgr.manifests" (list . "files/admission-sets.yaml") }}
{{- end }}
