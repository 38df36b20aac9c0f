{{- if include "hamgr.runsEtcd" . }}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $pod := include "hamgr.etcdPod" . }}
{{- $members := int .Values.etcd.members }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $installed := len (regexFindAll (printf "%s-[0-9]+=https" $name) (toJson (first .spec.template.spec.containers).command) -1) }}
{{- if ne $installed $members }}
{{- fail (printf "etcd.members is %d, but etcd was installed with %d: to change it, start a new etcd (docs/modes/etcd.md)" $members $installed) }}
{{- end }}
{{- /* Kubernetes restarts the last member first, even while another one is down. */}}
{{- $last := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name (sub $members 1)) }}
{{- $isLastReady := false }}
{{- range dig "status" "conditions" list $last }}{{ if eq .type "Ready" }}{{ $isLastReady = eq .status "True" }}{{ end }}{{ end }}
{{- $isChanged := ne (dig "metadata" "annotations" "checksum/pod" "" .) (sha256sum $pod) }}
{{- $ready := int (dig "status" "readyReplicas" 0 .) }}
{{- if and $isChanged $isLastReady (lt $ready $members) (not (include "hamgr.isOn" $.Values.etcd.upgradeWhileDegraded)) }}
{{- fail (printf "this upgrade restarts etcd, but only %d of %d members are ready: repair that first, or accept a loss of quorum with etcd.upgradeWhileDegraded=true" $ready $members) }}
{{- end }}
{{- end }}
{{- include "hamgr.checkEtcdStorage" . }}
{{- if not .Values.etcd.secret }}
{{- /* Made once: what there is stays at an upgrade. */}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
data:
  {{- if $secret }}
  {{- toYaml $secret.data | nindent 2 }}
  {{- else }}
  {{- $names := list "localhost" (printf "*.%s.%s.svc" $name .Release.Namespace) (printf "*.%s.%s.svc.cluster.local" $name .Release.Namespace) }}
  {{- /* Members look up whose address another one comes from: these names are found whatever the cluster's domain is. */}}
  {{- range $member := until (int .Values.etcd.members) }}
  {{- $names = append $names (include "hamgr.etcdHost" (merge (dict "member" $member) $)) }}
  {{- end }}
  {{- /* OpenSSL takes a certificate with the name of its authority for self-signed. */}}
  {{- $ca := genCA (printf "%s-ca" $name) 3650 }}
  {{- $cert := genSignedCert $name (list "127.0.0.1") $names 3650 $ca }}
  ca.crt: {{ $ca.Cert | b64enc }}
  tls.crt: {{ $cert.Cert | b64enc }}
  tls.key: {{ $cert.Key | b64enc }}
  {{- end }}
---
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true   # members find each other before any of them is ready
  selector: {{- include "hamgr.selector" . | nindent 4 }}
    app.kubernetes.io/component: etcd
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1                # a drain waits for its turn: without a quorum nothing fails over
  selector:
    matchLabels: {{- include "hamgr.selector" . | nindent 6 }}
      app.kubernetes.io/component: etcd
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
  annotations:
    checksum/pod: {{ sha256sum $pod }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.etcd.members }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "hamgr.selector" . | nindent 6 }}
      app.kubernetes.io/component: etcd
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.etcd.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          {{- /* Kubernetes refuses any change to a claim template. */}}
          {{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
          requests: {{ (first .spec.volumeClaimTemplates).spec.resources.requests | toJson }}
          {{- else }}
          requests: {storage: {{ .Values.etcd.size }}}
          {{- end }}
{{- end }}
