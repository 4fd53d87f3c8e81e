{{/* A CronJob's name has at most 52 characters, which leaves 45 before "-backup". */}}
{{- define "rookeeper.name" -}}
{{- $name := ternary .Release.Name (printf "%s-rookeeper" .Release.Name) (contains "rookeeper" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{- define "rookeeper.domain" -}}
{{ include "rookeeper.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "rookeeper.secretName" -}}
{{ .Values.auth.existingSecret | default (printf "%s-auth" (include "rookeeper.name" .)) }}
{{- end }}

{{/* The Prometheus job. The alert rules need one job per ensemble. */}}
{{- define "rookeeper.job" -}}
rookeeper/{{ .Release.Namespace }}/{{ include "rookeeper.name" . }}
{{- end }}

{{/* Not empty if other pods can reach port 2181. */}}
{{- define "rookeeper.hasPlaintext" -}}
{{ if or (not .Values.tls.client.secretName) .Values.tls.client.allowPlaintext }}true{{ end }}
{{- end }}

{{/* The Secret that secures the admin port: quorum, client or none. */}}
{{- define "rookeeper.adminTls" -}}
{{ if .Values.tls.quorum.secretName }}quorum{{ else if .Values.tls.client.secretName }}client{{ end }}
{{- end }}

{{/* A parent chart can have several ensembles in one release. */}}
{{- define "rookeeper.ensembleLabels" -}}
app.kubernetes.io/name: rookeeper
app.kubernetes.io/instance: {{ .Release.Name | quote }}
rookeeper/ensemble: {{ include "rookeeper.name" . | quote }}
{{- end }}

{{- define "rookeeper.serverLabels" -}}
{{ include "rookeeper.ensembleLabels" . }}
app.kubernetes.io/component: server
{{- end }}

{{- define "rookeeper.labels" -}}
{{ include "rookeeper.ensembleLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- range $key, $value := .Values.commonLabels }}
{{- if regexMatch `^(app\.kubernetes\.io/(name|instance|component|version|managed-by)|helm\.sh/chart|rookeeper/ensemble)$` $key }}
{{- fail (printf "commonLabels cannot set %s, because the chart sets it" $key) }}
{{- end }}
{{ quote $key }}: {{ quote $value }}
{{- end }}
{{- end }}

{{/* The user's labels of every pod. */}}
{{- define "rookeeper.podLabels" -}}
{{- with mergeOverwrite (dict) (.Values.commonLabels | default dict) (.Values.podLabels | default dict) }}
{{- toYaml . }}
{{- end }}
{{- end }}

{{/* The address of each pod, with this port. */}}
{{- define "rookeeper.connectString" -}}
{{- range $ordinal := until (int .root.Values.replicaCount) -}}
{{ if $ordinal }},{{ end }}{{ include "rookeeper.name" $.root }}-{{ $ordinal }}.{{ include "rookeeper.domain" $.root }}:{{ $.port }}
{{- end -}}
{{- end }}

{{- define "rookeeper.clientPorts" -}}
{{- if include "rookeeper.hasPlaintext" . }}
- {name: client, port: 2181, targetPort: client}
{{- end }}
{{- if .Values.tls.client.secretName }}
- {name: client-tls, port: 2281, targetPort: client-tls}
{{- end }}
{{- end }}
