{{- $restore := .Values.restore }}
{{- if or $restore.path $restore.claimName $restore.args }}
{{- if not (and $restore.path $restore.claimName (eq (int .Values.replicaCount) 1)) }}
{{- fail "a restore needs restore.claimName, restore.path and replicaCount=1; unset restore to scale up afterwards" }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "rookeeper.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ include "rookeeper.name" . }}-headless
  # No pod is ready without a quorum, so none may wait for another.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels: {{- include "rookeeper.serverLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "rookeeper.serverLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/scripts: {{ (.Files.Glob "scripts/*.sh").AsConfig | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "rookeeper.podSpec" . | nindent 6 }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "rookeeper.serverLabels" . | fromYaml)) }}
      {{- if or .Values.nodeAffinity (ne .Values.antiAffinity "none") }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if eq .Values.antiAffinity "required" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
        {{- else if eq .Values.antiAffinity "preferred" }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
        {{- end }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: rookeeper
          {{- include "rookeeper.container" . | nindent 10 }}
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
                {{- include "rookeeper.config" . | trim | replace "$" "$$" | nindent 16 }}
            {{- with $restore.path }}
            - name: CHART_RESTORE_PATH
              value: {{ replace "$" "$$" . | quote }}
            {{- end }}
            {{- include "rookeeper.env" . | nindent 12 }}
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
          startupProbe:
            exec:
              command: [/chart/live.sh]
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            exec:
              command: [/chart/live.sh]
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [/chart/ready.sh, {{ .Values.dnsCacheSeconds | int | quote }}]
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if $restore.path }}
            - {name: restore, mountPath: /restore, readOnly: true}
            {{- end }}
            {{- include "rookeeper.volumeMounts" . | nindent 12 }}
      volumes:
        {{- if $restore.path }}
        - name: restore
          persistentVolumeClaim: {claimName: {{ quote $restore.claimName }}, readOnly: true}
        {{- end }}
        {{- include "rookeeper.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with coalesce (.Values.global).storageClass .Values.persistence.storageClass (.Values.global).defaultStorageClass }}
        storageClassName: {{ ternary "" . (eq . "-") | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | quote }}
