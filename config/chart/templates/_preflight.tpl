{{/*
What the cluster lacks for the chart's etcd. Lookups find nothing under `helm template`, where nothing is reported.
*/}}

{{/* The name of the StorageClass that etcd's claims get; empty: none. Of several defaults Kubernetes takes the newest. */}}
{{- define "hamgr.etcdClass" -}}
{{- $name := "" }}
{{- $created := "" }}
{{- range (lookup "storage.k8s.io/v1" "StorageClass" "" "").items }}
{{- $marks := pick (.metadata.annotations | default dict) "storageclass.kubernetes.io/is-default-class" "storageclass.beta.kubernetes.io/is-default-class" }}
{{- if and (has "true" (values $marks)) (ge (toString .metadata.creationTimestamp) $created) }}
{{- $name = .metadata.name }}
{{- $created = toString .metadata.creationTimestamp }}
{{- end }}
{{- end }}
{{- .Values.etcd.storageClass | default $name }}
{{- end }}

{{/* Fails if a claim of etcd's would stay Pending, or if Kubernetes would refuse the StatefulSet's new class. */}}
{{- define "hamgr.checkEtcdStorage" -}}
{{- if lookup "v1" "Namespace" "" "kube-system" }}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $kubectl := printf "kubectl -n %s" .Release.Namespace }}
{{- $wanted := .Values.etcd.storageClass | default "" }}
{{- $class := include "hamgr.etcdClass" . }}
{{- $bound := 0 }}
{{- $stale := list }}
{{- range until (int .Values.etcd.members) }}
{{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}
{{- $has := .spec.storageClassName | default "" }}
{{- if .spec.volumeName }}
{{- $bound = add1 $bound }}
{{- else if and (ne $has $class) (or $wanted $has) }}
{{- $stale = append $stale (printf "pvc/%s" .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- with $installed }}
{{- $had := (first .spec.volumeClaimTemplates).spec.storageClassName | default "" }}
{{- if and (ne $had $wanted) $bound }}
{{- fail (printf "etcd.storageClass is %q, but etcd was installed with %q: to change it, start a new etcd (docs/modes/etcd.md)" $wanted $had) }}
{{- else if ne $had $wanted }}
{{- $stale = prepend $stale (printf "statefulset/%s" $name) }}
{{- end }}
{{- end }}
{{- if and $stale (not $bound) }}
{{- fail (printf "an earlier install never got its disks, and its storage class cannot change: run `%s delete %s`, then repeat this command" $kubectl (join " " $stale)) }}
{{- end }}
{{- if and (not $installed) (lt (int $bound) (int .Values.etcd.members)) }}
{{- $classes := list }}
{{- range (lookup "storage.k8s.io/v1" "StorageClass" "" "").items }}{{ $classes = append $classes .metadata.name }}{{ end }}
{{- if not (has $class $classes) }}
{{- /* Volumes that an administrator has created need no StorageClass object. */}}
{{- range (lookup "v1" "PersistentVolume" "" "").items }}
{{- if and (eq (.spec.storageClassName | default "") $class) (eq (dig "status" "phase" "" .) "Available") }}{{ $bound = add1 $bound }}{{ end }}
{{- end }}
{{- if lt (int $bound) (int .Values.etcd.members) }}
{{- $cause := ternary (printf "StorageClass %s does not exist" $class) "the cluster has no default StorageClass" (ne $class "") }}
{{- $remedy := ternary (printf "set etcd.storageClass to one of: %s" (join ", " $classes)) "create one, and name it in etcd.storageClass" (gt (len $classes) 0) }}
{{- fail (printf "etcd would get no disks, because %s: %s. Or set profile=light, which needs no disk" $cause $remedy) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Paragraphs for the notes, about an etcd that installs but cannot run all of its members. */}}
{{- define "hamgr.etcdWarnings" -}}
{{- $nodes := 0 }}
{{- $zones := list }}
{{- range (lookup "v1" "Node" "" "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $fits := and (ne (get $labels "kubernetes.io/os") "windows") (ne (get $labels "type") "virtual-kubelet") }}
{{- $fits = and $fits (ne (get $labels "eks.amazonaws.com/compute-type") "fargate") (ne (get $labels "node.kubernetes.io/instance-type") "eklet") }}
{{- range $key, $value := $.Values.etcd.nodeSelector }}{{ $fits = and $fits (eq (get $labels $key) (toString $value)) }}{{ end }}
{{- /* A node with a taint may be tolerated, so it counts as soon as there are tolerations. */}}
{{- range dig "spec" "taints" list . }}
{{- $fits = and $fits (or (eq .effect "PreferNoSchedule") (hasPrefix "node.kubernetes.io/" .key) (not (empty $.Values.etcd.tolerations))) }}
{{- end }}
{{- if $fits }}
{{- $nodes = add1 $nodes }}
{{- $zones = append $zones (get $labels "topology.kubernetes.io/zone") }}
{{- end }}
{{- end }}
{{- if and (lookup "v1" "Namespace" "" "kube-system") (lt (int $nodes) (int .Values.etcd.members)) }}

WARNING: etcd's {{ .Values.etcd.members }} members need a node each, and {{ $nodes }} can run one. The loss of a node can end etcd's quorum,
and then nothing fails over. Add nodes, or use profile=light, which needs only two (docs/reference/light.md).
{{- end }}
{{- with include "hamgr.etcdClass" . }}
{{- $class := lookup "storage.k8s.io/v1" "StorageClass" "" . }}
{{- if and $class (ne ($class.volumeBindingMode | default "") "WaitForFirstConsumer") (gt (len (compact (uniq $zones))) 1) }}

WARNING: StorageClass {{ . }} chooses a disk's zone before its pod is scheduled. If its disks are zonal, a member of etcd
can stay Pending in a zone without a free node. Install with a class that has volumeBindingMode: WaitForFirstConsumer.
{{- end }}
{{- end }}
{{- end }}
