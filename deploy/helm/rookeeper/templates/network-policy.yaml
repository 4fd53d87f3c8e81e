{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "rookeeper.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "rookeeper.serverLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The members and the jobs.
    - from:
        - podSelector:
            matchLabels: {{- include "rookeeper.ensembleLabels" . | nindent 14 }}
    - ports: [{port: 2181}, {port: 2281}]
      {{- with .Values.networkPolicy.clients }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if .Values.metrics.enabled }}
    - ports: [{port: 7000}]
      {{- with .Values.networkPolicy.scrapers }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
