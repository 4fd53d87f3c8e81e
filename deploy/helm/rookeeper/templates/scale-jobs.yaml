{{- range $phase, $events := dict "before" "pre-upgrade,pre-rollback" "after" "post-install,post-upgrade,post-rollback" }}
{{- $isEarly := eq $phase "before" }}
{{- $values := deepCopy $.Values }}
{{- if $isEarly }}
{{- $_ := include "rookeeper.makeEarly" $values }}
{{- end }}
{{- with dict "Values" $values "Release" $.Release "Chart" $.Chart "isEarly" $isEarly }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "rookeeper.name" . }}-scale-{{ $phase }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $events }}
    # A failed job stays, with its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- with .Values.jobAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ add .Values.scaling.timeoutSeconds 60 }}
  template:
    metadata:
      labels:
        {{- include "rookeeper.ensembleLabels" . | nindent 8 }}
        app.kubernetes.io/component: scale
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.jobPodAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "rookeeper.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: scale
          {{- include "rookeeper.container" . | nindent 10 }}
          {{- if $isEarly }}
          # Argo CD runs this hook before the installation too.
          command: [bash, -c, 'test ! -e "$0" || exec "$0" "$@"', /chart/scale.sh]
          {{- else }}
          command: [/chart/scale.sh]
          {{- end }}
          args: [{{ $phase }}, {{ quote .Values.replicaCount }}, {{ .Values.scaling.timeoutSeconds | int | quote }}]
          env: {{- include "rookeeper.env" . | nindent 12 }}
          resources: {{- toYaml .Values.jobResources | nindent 12 }}
          volumeMounts: {{- include "rookeeper.volumeMounts" . | nindent 12 }}
      volumes: {{- include "rookeeper.volumes" . | nindent 8 }}
{{- end }}
{{- end }}
