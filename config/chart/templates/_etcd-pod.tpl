{{/* The pod of an etcd member. It has no version label, which would restart etcd at every release of hamgr. */}}
{{- define "hamgr.etcdPod" -}}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $image := required "etcd.image is empty: name etcd's image, or set etcd.members to 0 and etcd.endpoints to your own etcd" .Values.etcd.image -}}
metadata:
  labels: {{- include "hamgr.selector" . | nindent 4 }}
    app.kubernetes.io/component: etcd
spec:
  automountServiceAccountToken: false
  priorityClassName: {{ .Values.etcd.priorityClassName | default (include "hamgr.priorityClass" .) }}
  {{- with include "hamgr.pullSecrets" . | fromJsonArray }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.etcd.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.etcd.tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  affinity:
    {{- include "hamgr.linuxAffinity" list | nindent 4 }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: topology.kubernetes.io/zone
            labelSelector:
              matchLabels: {{- include "hamgr.selector" . | nindent 16 }}
                app.kubernetes.io/component: etcd
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "hamgr.selector" . | nindent 14 }}
              app.kubernetes.io/component: etcd
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: etcd
      image: {{ $image }}
      command:
        - etcd
        - --name=$(POD)
        - --data-dir=/var/lib/etcd/data
        - --listen-client-urls=https://0.0.0.0:2379
        - --listen-peer-urls=https://0.0.0.0:2380
        - --advertise-client-urls=https://$(POD).{{ $name }}.{{ .Release.Namespace }}.svc:2379
        - --initial-advertise-peer-urls=https://$(POD).{{ $name }}.{{ .Release.Namespace }}.svc:2380
        - --initial-cluster-token={{ $name }}
        - --initial-cluster={{ range $member := until (int .Values.etcd.members) }}{{ if $member }},{{ end }}{{ $name }}-{{ $member }}=https://{{ include "hamgr.etcdHost" (merge (dict "member" $member) $) }}:2380{{ end }}
        - --client-cert-auth
        - --trusted-ca-file=/etc/etcd/ca.crt
        - --cert-file=/etc/etcd/tls.crt
        - --key-file=/etc/etcd/tls.key
        - --peer-client-cert-auth
        - --peer-trusted-ca-file=/etc/etcd/ca.crt
        - --peer-cert-file=/etc/etcd/tls.crt
        - --peer-key-file=/etc/etcd/tls.key
        - --auto-compaction-mode=periodic
        - --auto-compaction-retention=1h
        - --listen-metrics-urls=http://0.0.0.0:2381
      env:
        - name: POD
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: ETCD_INITIAL_CLUSTER_STATE
          valueFrom: {configMapKeyRef: {name: {{ $name }}, key: initial-cluster-state, optional: true}}
        - {name: ETCDCTL_ENDPOINTS, value: "https://$(POD).{{ $name }}.{{ .Release.Namespace }}.svc:2379"}
        - {name: ETCDCTL_CACERT, value: /etc/etcd/ca.crt}
        - {name: ETCDCTL_CERT, value: /etc/etcd/tls.crt}
        - {name: ETCDCTL_KEY, value: /etc/etcd/tls.key}
      ports:
        - {name: client, containerPort: 2379}
        - {name: peer, containerPort: 2380}
        - {name: metrics, containerPort: 2381}
      livenessProbe:
        httpGet: {path: {{ .Values.etcd.livenessPath | default "/livez" | quote }}, port: metrics}
        periodSeconds: 10
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: {{ .Values.etcd.readinessPath | default "/readyz" | quote }}, port: metrics}
        periodSeconds: 5
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      resources:
        requests: {cpu: 100m, memory: 256Mi}
      volumeMounts:
        - {name: data, mountPath: /var/lib/etcd}
        - {name: certificates, mountPath: /etc/etcd, readOnly: true}
  volumes:
    - name: certificates
      secret: {secretName: {{ include "hamgr.etcdSecret" . }}, defaultMode: 0440}
{{- end }}
