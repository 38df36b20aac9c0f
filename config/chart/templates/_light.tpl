{{/* "true" in the light profile, else empty. `helm upgrade --reuse-values` from an older chart has no profile. */}}
{{- define "hamgr.isLight" -}}
{{- $profile := .Values.profile | default "etcd" }}
{{- if not (has $profile (list "etcd" "light")) }}{{ fail (printf "profile is %q: choose etcd or light" (toString $profile)) }}{{ end }}
{{- if eq $profile "light" }}true{{ end }}
{{- end }}

{{/* "true" where Helm reaches the cluster. hamgrd then creates its own Secrets, so that no forced upgrade replaces them.
Under `helm template` they stay in the manifest, because Argo CD would prune those of an earlier release. */}}
{{- define "hamgr.omitsSecrets" -}}
{{- if lookup "v1" "Namespace" "" "kube-system" }}true{{ end }}
{{- end }}

{{- define "hamgr.runsEtcd" -}}
{{- if and .Values.etcd.members (not (include "hamgr.isLight" .)) }}true{{ end }}
{{- end }}

{{/* The user's tolerations without the one for all taints, with which a Deployment's pod could land on a dead node. */}}
{{- define "hamgr.namedTolerations" -}}
{{- $named := list }}
{{- range .Values.tolerations }}{{ if .key }}{{ $named = append $named . }}{{ end }}{{ end }}
{{- toJson $named }}
{{- end }}

{{/* The number of daemons: three, or two on two nodes and under `helm template`. Fails an install on fewer nodes. */}}
{{- define "hamgr.replicas" -}}
{{- $tolerated := list }}
{{- range include "hamgr.namedTolerations" . | fromJsonArray }}{{ $tolerated = append $tolerated .key }}{{ end }}
{{- $usable := 0 }}
{{- $free := 0 }}
{{- range (lookup "v1" "Node" "" "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $fits := and (ne (get $labels "kubernetes.io/os") "windows") (ne (get $labels "type") "virtual-kubelet") }}
{{- $fits = and $fits (ne (get $labels "eks.amazonaws.com/compute-type") "fargate") (ne (get $labels "node.kubernetes.io/instance-type") "eklet") }}
{{- $fits = and $fits (or (empty $.Values.image.architectures) (has (get $labels "kubernetes.io/arch") $.Values.image.architectures)) }}
{{- range $key, $value := $.Values.nodeSelector }}{{ $fits = and $fits (eq (get $labels $key) (toString $value)) }}{{ end }}
{{- $isAway := false }}
{{- range dig "spec" "taints" list . }}
{{- if or (hasPrefix "node.kubernetes.io/" .key) (eq .key "hamgr.io/fenced") }}{{ $isAway = true }}
{{- else if not (or (eq .effect "PreferNoSchedule") (has .key $tolerated)) }}{{ $fits = false }}{{ end }}
{{- end }}
{{- if $fits }}{{ $usable = add1 $usable }}{{ if not $isAway }}{{ $free = add1 $free }}{{ end }}{{ end }}
{{- end }}
{{- $replicas := int (.Values.replicas | default (max 2 (min 3 $free))) }}
{{- if or (lt $replicas 2) (gt $replicas 10) }}{{ fail "replicas must be between 2 and 10; the profile etcd runs hamgrd on every node" }}{{ end }}
{{- if and .Release.IsInstall (lookup "v1" "Namespace" "" "kube-system") (lt (int $usable) $replicas) }}
{{- fail (printf "the light profile needs %d nodes, and hamgrd can run on %d: add a node, or set tolerations or nodeSelector" $replicas $usable) }}
{{- end }}
{{- $replicas }}
{{- end }}

{{/* Fails an upgrade that changes the profile before the records were handed over. The daemons check that too. */}}
{{- define "hamgr.checkProfile" -}}
{{- if .Release.IsUpgrade }}
{{- $wanted := ternary "light" "etcd" (not (empty (include "hamgr.isLight" .))) }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace "hamgr-cluster-files" }}
{{- with dig "data" (printf "%v_profile" .Values.cluster) "" $secret }}
{{- $recorded := (b64dec . | fromJson).profile }}
{{- if ne $recorded $wanted }}
{{- fail (printf "this cluster uses profile=%s: to change that, first run `kubectl hamgr switch-profile %s` (docs/reference/light.md)" $recorded $wanted) }}
{{- end }}
{{- else }}
{{- if and (eq $wanted "light") (lookup "apps/v1" "DaemonSet" .Release.Namespace .Release.Name) (lookup "coordination.k8s.io/v1" "Lease" .Release.Namespace (toString .Values.cluster)) }}
{{- fail "upgrade with profile=etcd first, then run `kubectl hamgr switch-profile light` (docs/reference/light.md)" }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
