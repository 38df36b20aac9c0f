{{- if .Values.etcd.members }}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $image := required "etcd.image is empty: name etcd's image, or set etcd.members to 0 and etcd.endpoints to your own etcd" .Values.etcd.image }}
{{- if not .Values.etcd.secret }}
{{- /* Made once: what there is stays at an upgrade. */}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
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
  labels: {{- include "hamgr.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.etcd.members }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "hamgr.selector" . | nindent 6 }}
      app.kubernetes.io/component: etcd
  template:
    metadata:
      labels: {{- include "hamgr.labels" . | nindent 8 }}
        app.kubernetes.io/component: etcd
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-cluster-critical
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.etcd.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.etcd.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{- include "hamgr.selector" . | nindent 20 }}
                    app.kubernetes.io/component: etcd
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "hamgr.selector" . | nindent 18 }}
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
