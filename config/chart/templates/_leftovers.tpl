{{/*
What other releases and modes have left in the cluster. Lookups find nothing under `helm template`.
*/}}

{{/* "NAMESPACE/RELEASE" of the Helm release that owns an object; empty if none does. */}}
{{- define "hamgr.owner" -}}
{{- with dig "metadata" "annotations" "meta.helm.sh/release-name" "" . }}
{{- dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $ }}/{{ . }}
{{- end }}
{{- end }}

{{/* Fails if another release has hamgrd's ClusterRoleBinding. Helm's own error would name an arbitrary object. */}}
{{- define "hamgr.checkOnlyRelease" -}}
{{- $owner := include "hamgr.owner" (lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" "hamgrd") }}
{{- if and $owner (ne $owner (printf "%s/%s" .Release.Namespace .Release.Name)) }}
{{- if lookup "v1" "ServiceAccount" (dir $owner) "hamgrd" }}
{{- fail (printf "a cluster takes one release of hamgr, and this one has %s in namespace %s: upgrade that, or first run `helm uninstall %s -n %s`" (base $owner) (dir $owner) (base $owner) (dir $owner)) }}
{{- end }}
{{- fail (printf "namespace %s was deleted without `helm uninstall %s`, and that release's roles remain: run `kubectl hamgr purge`, or install under the same name and namespace" (dir $owner) (base $owner)) }}
{{- end }}
{{- end }}

{{/*
The policies for sets, as JSON. `own`: the documents to install. `foreign`: KIND/NAME of those that exist and belong to
no release or to another one. Helm would refuse to install them, and they guard the sets as they are.

With protectOnly they are wanted only for the disks of a former set. `helm upgrade --reuse-values` brings no new defaults,
so only an explicit false in guardSets counts.
*/}}
{{- define "hamgr.setPolicies" -}}
{{- $isWanted := not .Values.protectOnly }}
{{- if .Values.protectOnly }}
{{- range (lookup "v1" "PersistentVolumeClaim" "" "").items }}
{{- if hasKey (.metadata.labels | default dict) "hamgr.io/set" }}{{ $isWanted = true }}{{ end }}
{{- end }}
{{- end }}
{{- $own := list }}
{{- $foreign := list }}
{{- if and $isWanted (not (include "hamgr.isOff" .Values.guardSets)) }}
{{- range regexSplit "(?m)^---$" (.Files.Get "files/admission-sets.yaml") -1 }}
{{- $wanted := fromYaml . }}
{{- $found := lookup $wanted.apiVersion $wanted.kind "" $wanted.metadata.name }}
{{- if and $found (ne (include "hamgr.owner" $found) (printf "%s/%s" $.Release.Namespace $.Release.Name)) }}
{{- $foreign = append $foreign (printf "%s/%s" $wanted.kind $wanted.metadata.name) }}
{{- else }}
{{- $own = append $own (trim .) }}
{{- end }}
{{- end }}
{{- end }}
{{- dict "own" $own "foreign" $foreign | toJson }}
{{- end }}
