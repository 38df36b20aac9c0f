{{- $isEnabled := and .Values.networkPolicy.enabled (not (include "hamgr.isOff" .Values.networkPolicy.enabled)) }}
{{- if and $isEnabled (include "hamgr.runsEtcd" .) }}
# Who writes to hamgr's etcd decides what runs on every node, so its certificates are one gate and this is another. hamgrd has the host's
# network, which most network plugins let through to pods of the same node only: so nodes are let in by their port, not by a label.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-etcd
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "hamgr.selector" . | nindent 6 }}
      app.kubernetes.io/component: etcd
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: client}]
    - from:
        - podSelector:
            matchLabels: {{- include "hamgr.selector" . | nindent 14 }}
              app.kubernetes.io/component: etcd
      ports: [{port: peer}]
    - ports: [{port: metrics}]
{{- end }}
{{- if and $isEnabled (include "hamgr.isLight" .) }}
# Egress is not limited: hamgrd connects to the API server, kubelets, databases and fence devices.
# Kubernetes always lets the kubelet's probes in.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "hamgr.selector" . | nindent 6 }}
      app.kubernetes.io/component: hamgrd
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "hamgr.selector" . | nindent 14 }}
              app.kubernetes.io/component: hamgrd
    {{- if or .Values.networkPolicy.metricsFrom (include "hamgr.isOn" .Values.monitoring.enabled) (not .Values.protectOnly) }}
    - ports: [{port: {{ .Values.metricsPort }}}]
      {{- with .Values.networkPolicy.metricsFrom }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
{{- end }}
