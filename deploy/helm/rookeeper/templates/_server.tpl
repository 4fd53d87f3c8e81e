{{/* A hash of the servers' pod template. An upgrade restarts the pods that have another. */}}
{{- define "rookeeper.revision" -}}
{{ include "rookeeper.serverPod" (dict "Values" .Values "Release" .Release "Chart" .Chart "Files" .Files "revision" "") | sha256sum | trunc 16 }}
{{- end }}

{{/* The servers' pod template. It needs `revision` beside Helm's own objects. */}}
{{- define "rookeeper.serverPod" -}}
{{- $restore := .Values.restore }}
{{- $hasLogVolume := (.Values.persistence.dataLog).enabled -}}
metadata:
  labels:
    {{- include "rookeeper.serverLabels" . | nindent 4 }}
    {{- include "rookeeper.podLabels" . | nindent 4 }}
  annotations:
    checksum/scripts: {{ (.Files.Glob "scripts/*.sh").AsConfig | sha256sum | quote }}
    {{- with merge (dict) (.Values.podAnnotations | default dict) (dict "kubectl.kubernetes.io/default-container" "rookeeper") }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "rookeeper.podSpec" . | nindent 2 }}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "rookeeper.serverLabels" . | fromYaml)) }}
  {{- if or .Values.nodeAffinity (ne .Values.antiAffinity "none") }}
  affinity:
    {{- with .Values.nodeAffinity }}
    nodeAffinity: {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- if eq .Values.antiAffinity "required" }}
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 8 }}
    {{- else if eq .Values.antiAffinity "preferred" }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm: {{- toYaml $term | nindent 12 }}
    {{- end }}
  {{- end }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if not (kindIs "invalid" .Values.terminationGracePeriodSeconds) }}
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | int }}
  {{- end }}
  {{- with .Values.initContainers }}
  initContainers: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: rookeeper
      {{- include "rookeeper.container" . | nindent 6 }}
      command: [/chart/start.sh]
      {{- /* The kubelet expands $(NAME) and $$ in arguments and variables. */}}
      {{- with $restore.args }}
      args: {{ toJson . | replace "$" "$$" }}
      {{- end }}
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef: {fieldPath: metadata.name}
        - name: POD_IPS
          valueFrom:
            fieldRef: {fieldPath: status.podIPs}
        # Not in the ConfigMap: a container that restarts during an upgrade must get the
        # configuration that fits its pod's volumes.
        - name: CHART_CONFIG
          value: |-
            {{- include "rookeeper.config" . | trim | replace "$" "$$" | nindent 12 }}
        - name: CHART_REVISION
          value: {{ .revision | quote }}
        {{- if $hasLogVolume }}
        - name: CHART_LOG_DIR
          value: /datalog/member
        {{- end }}
        {{- with $restore.path }}
        - name: CHART_RESTORE_PATH
          value: {{ replace "$" "$$" . | quote }}
        {{- end }}
        {{- include "rookeeper.env" . | nindent 8 }}
      ports:
        {{- if include "rookeeper.hasPlaintext" . }}
        - {name: client, containerPort: 2181}
        {{- end }}
        {{- if .Values.tls.client.secretName }}
        - {name: client-tls, containerPort: 2281}
        {{- end }}
        - {name: beacon, containerPort: 2182}
        - {name: quorum, containerPort: 2888}
        - {name: election, containerPort: 3888}
        {{- if .Values.backup.enabled }}
        - {name: admin, containerPort: 8080}
        {{- end }}
        {{- if .Values.metrics.enabled }}
        - {name: metrics, containerPort: 7000}
        {{- end }}
      {{- /*
      The Service sends clients here until every kube-proxy has seen the deletion. At least half
      of the grace period is left for the shutdown. The `sleep` action needs Kubernetes 1.30.
      */}}
      {{- $grace := .Values.terminationGracePeriodSeconds }}
      {{- with min 10 (div (ternary 30 (int $grace) (kindIs "invalid" $grace)) 2) }}
      lifecycle:
        preStop:
          exec:
            command: [sleep, {{ quote . }}]
      {{- end }}
      startupProbe:
        exec:
          command: [/chart/live.sh]
        {{- mergeOverwrite (dict "periodSeconds" 2 "timeoutSeconds" 5 "failureThreshold" 60) (.Values.startupProbe | default dict) | toYaml | nindent 8 }}
      livenessProbe:
        exec:
          command: [/chart/live.sh]
        {{- mergeOverwrite (dict "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 6) (.Values.livenessProbe | default dict) | toYaml | nindent 8 }}
      readinessProbe:
        exec:
          command: [/chart/ready.sh, {{ .Values.dnsCacheSeconds | int | quote }}]
        {{- mergeOverwrite (dict "periodSeconds" 2 "timeoutSeconds" 5 "failureThreshold" 5) (.Values.readinessProbe | default dict) | toYaml | nindent 8 }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        {{- if $hasLogVolume }}
        - {name: datalog, mountPath: /datalog}
        {{- end }}
        {{- if $restore.path }}
        - {name: restore, mountPath: /restore, readOnly: true}
        {{- end }}
        {{- include "rookeeper.volumeMounts" . | nindent 8 }}
    {{- with .Values.sidecars }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  volumes:
    {{- if $restore.path }}
    - name: restore
      persistentVolumeClaim: {claimName: {{ quote $restore.claimName }}, readOnly: true}
    {{- end }}
    {{- include "rookeeper.volumes" . | nindent 4 }}
{{- end }}
