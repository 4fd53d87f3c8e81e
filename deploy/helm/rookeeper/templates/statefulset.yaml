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
    {{- $revision := include "rookeeper.revision" . }}
    {{- include "rookeeper.serverPod" (dict "Values" .Values "Release" .Release "Chart" .Chart "Files" .Files "revision" $revision) | nindent 4 }}
  volumeClaimTemplates:
    {{- $claims := dict "data" .Values.persistence }}
    {{- if (.Values.persistence.dataLog).enabled }}
    {{- $_ := set $claims "datalog" .Values.persistence.dataLog }}
    {{- end }}
    {{- range $name, $claim := $claims }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ $name }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with coalesce ($.Values.global).storageClass $claim.storageClass $.Values.persistence.storageClass ($.Values.global).defaultStorageClass }}
        storageClassName: {{ ternary "" . (eq . "-") | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ $claim.size | quote }}
    {{- end }}
