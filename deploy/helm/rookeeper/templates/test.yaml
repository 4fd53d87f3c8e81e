apiVersion: v1
kind: Pod
metadata:
  name: {{ include "rookeeper.name" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.ensembleLabels" . | nindent 4 }}
    app.kubernetes.io/component: test
    {{- include "rookeeper.podLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    # The pod stays, for `helm test --logs`.
    helm.sh/hook-delete-policy: before-hook-creation
    {{- with .Values.jobPodAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "rookeeper.podSpec" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "rookeeper.container" . | nindent 6 }}
      command: [/chart/admin.sh, status]
      env: {{- include "rookeeper.env" . | nindent 8 }}
      resources: {{- toYaml .Values.jobResources | nindent 8 }}
      volumeMounts: {{- include "rookeeper.volumeMounts" . | nindent 8 }}
  volumes: {{- include "rookeeper.volumes" . | nindent 4 }}
