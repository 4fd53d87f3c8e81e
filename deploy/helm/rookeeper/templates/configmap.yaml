apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "rookeeper.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
data:
  replicaCount: {{ .Values.replicaCount | quote }}
  adoptClonedVolumes: {{ .Values.adoptClonedVolumes | default false | quote }}
  {{- /* A running server takes an empty file for a half-written one. */}}
  limits.conf: {{ printf "%s\n# From the value clientLimits\n" (.Values.clientLimits | default "" | trimPrefix "\ufeff") | quote }}
  {{- (.Files.Glob "scripts/*.sh").AsConfig | nindent 2 }}
