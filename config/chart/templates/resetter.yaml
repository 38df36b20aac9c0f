{{- if not (kindIs "bool" (.Values.resetConnections | default false)) }}
{{- fail "resetConnections must be true or false, without quotes" }}
{{- else if .Values.resetConnections }}
# Ends each node's TCP connections to a pod that hamgr has fenced (docs/clients.md). No failover waits for it.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-resetter
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
    app.kubernetes.io/component: resetter
spec:
  selector:
    matchLabels: {{- include "hamgr.selector" . | nindent 6 }}
      app.kubernetes.io/component: resetter
  # The pods do not depend on each other, and one on a dead node must not stall the rollout.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 100%}
  template:
    metadata:
      labels: {{- include "hamgr.labels" . | nindent 8 }}
        app.kubernetes.io/component: resetter
    spec:
      serviceAccountName: hamgr-resetter
      priorityClassName: {{ .Values.priorityClassName | default (include "hamgr.priorityClass" .) }}
      hostNetwork: true
      terminationGracePeriodSeconds: 5
      {{- with include "hamgr.pullSecrets" . | fromJsonArray }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      # Clients can run on any node, so nodeSelector does not apply.
      affinity: {{- include "hamgr.nodeAffinity" . | nindent 8 }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: resetter
          image: "{{ include "hamgr.image" . }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [python, -m, hamgr.resetter]
          env:
            - name: HAMGR_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: HAMGR_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          securityContext:
            # Kubernetes sets no ambient capabilities, so any other user would lose these two when the program starts.
            runAsUser: 0
            runAsGroup: 65532
            capabilities: {drop: [ALL], add: [NET_ADMIN, NET_RAW]}
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            seccompProfile: {type: RuntimeDefault}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 256Mi}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: hamgr-resetter
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
{{- range $name := list "hamgr-reset-orders" "hamgr-reset-reports" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" $ | nindent 4 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgr-resetter
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [hamgr-reset-orders], verbs: [get, watch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [hamgr-reset-reports], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hamgrd-resets
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [hamgr-reset-orders, hamgr-reset-reports], verbs: [get, patch]}
{{- range $role, $account := dict "hamgr-resetter" "hamgr-resetter" "hamgrd-resets" "hamgrd" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $role }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ $.Release.Namespace }}}
{{- end }}
{{- end }}
