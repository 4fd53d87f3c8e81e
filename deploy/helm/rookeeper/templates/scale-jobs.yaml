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
    helm.sh/hook-output-log-policy: hook-failed
    {{- with .Values.jobAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  backoffLimit: 0
  {{- if semverCompare ">=1.26.0-0" $.Capabilities.KubeVersion.Version }}
  # An evicted pod is replaced.
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  {{- end }}
  activeDeadlineSeconds: {{ add .Values.scaling.timeoutSeconds 60 }}
  template:
    metadata:
      labels:
        {{- include "rookeeper.ensembleLabels" . | nindent 8 }}
        app.kubernetes.io/component: scale
        {{- include "rookeeper.podLabels" . | nindent 8 }}
      annotations:
        {{- /* Before an upgrade, the ConfigMap still has the old rules. */}}
        rookeeper/clientLimits: {{ .Values.clientLimits | default "" | trimPrefix "\ufeff" | quote }}
        {{- with .Values.jobPodAnnotations }}
        {{- toYaml . | nindent 8 }}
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
          env:
            {{- if and $isEarly (not .Values.allowDegradedUpgrade) }}
            - name: CHART_NEW_REVISION
              value: {{ include "rookeeper.revision" $ | quote }}
            {{- end }}
            {{- include "rookeeper.env" . | nindent 12 }}
          resources: {{- toYaml .Values.jobResources | nindent 12 }}
          volumeMounts:
            - {name: rookeeper-release, mountPath: /release, readOnly: true}
            {{- include "rookeeper.volumeMounts" . | nindent 12 }}
      volumes:
        - name: rookeeper-release
          downwardAPI:
            items: [{path: limits.conf, fieldRef: {fieldPath: "metadata.annotations['rookeeper/clientLimits']"}}]
        {{- include "rookeeper.volumes" . | nindent 8 }}
{{- end }}
{{- end }}
