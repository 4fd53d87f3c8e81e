{{- if .Values.backup.enabled }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "rookeeper.name" . }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    {{- with .Values.jobAnnotations }}
    metadata:
      annotations: {{- toYaml . | nindent 8 }}
    {{- end }}
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ .Values.backup.timeoutSeconds | int }}
      template:
        metadata:
          labels:
            {{- include "rookeeper.ensembleLabels" . | nindent 12 }}
            app.kubernetes.io/component: backup
            {{- include "rookeeper.podLabels" . | nindent 12 }}
          {{- with .Values.jobPodAnnotations }}
          annotations: {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          {{- include "rookeeper.podSpec" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "rookeeper.container" . | nindent 14 }}
              command: [/chart/backup.sh]
              args: [{{ .Values.backup.keep | int | quote }}, {{ .Values.backup.retrySeconds | int | quote }}]
              env:
                - name: CHART_ADMIN_TLS
                  value: {{ include "rookeeper.adminTls" . | quote }}
                {{- include "rookeeper.env" . | nindent 16 }}
              resources: {{- toYaml .Values.jobResources | nindent 16 }}
              volumeMounts:
                - {name: backup, mountPath: /backup}
                {{- include "rookeeper.volumeMounts" . | nindent 16 }}
          volumes:
            - name: backup
              persistentVolumeClaim:
                claimName: {{ required "backup.enabled needs backup.claimName" .Values.backup.claimName | quote }}
            {{- include "rookeeper.volumes" . | nindent 12 }}
{{- end }}
