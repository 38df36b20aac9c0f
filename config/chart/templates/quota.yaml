# For priorityClassName: GKE admits pods of these classes only to namespaces with a quota for them. This one limits nothing.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: {{ .Release.Name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "hamgr.labels" . | nindent 4 }}
spec:
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
