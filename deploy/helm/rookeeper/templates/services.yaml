apiVersion: v1
kind: Service
metadata:
  name: {{ include "rookeeper.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "rookeeper.serverLabels" . | nindent 4 }}
  ports:
    {{- include "rookeeper.clientPorts" . | trim | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "rookeeper.name" . }}-headless
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  # No member is ready before a quorum has found each other.
  publishNotReadyAddresses: true
  selector: {{- include "rookeeper.serverLabels" . | nindent 4 }}
  ports:
    {{- include "rookeeper.clientPorts" . | trim | nindent 4 }}
    - {name: beacon, port: 2182, targetPort: beacon}
    - {name: quorum, port: 2888, targetPort: quorum}
    - {name: election, port: 3888, targetPort: election}
    {{- if .Values.backup.enabled }}
    - {name: admin, port: 8080, targetPort: admin}
    {{- end }}
    {{- if .Values.metrics.enabled }}
    - {name: metrics, port: 7000, targetPort: metrics}
    {{- end }}
