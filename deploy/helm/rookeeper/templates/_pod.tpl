{{/*
What the pods of the servers and the jobs share. None of it may depend on replicaCount, or scaling
would restart the servers.
*/}}

{{- define "rookeeper.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "rookeeper.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{- define "rookeeper.env" -}}
- name: CHART_NAME
  value: {{ include "rookeeper.name" . | quote }}
- name: CHART_DOMAIN
  value: {{ include "rookeeper.domain" . | quote }}
{{- /* While TLS is being turned on, only the plaintext port is open on all members. */}}
- name: CHART_CLIENT_PORT
  value: {{ if include "rookeeper.hasPlaintext" . }}"2181"{{ else }}"2281"{{ end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "rookeeper.volumeMounts" -}}
- {name: chart, mountPath: /chart, readOnly: true}
- {name: auth, mountPath: /auth, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- range $use, $tls := .Values.tls }}
{{- if $tls.secretName }}
- {name: tls-{{ $use }}, mountPath: /tls/{{ $use }}, readOnly: true}
{{- end }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* With `isEarly`, the pod can start before the release's own objects exist. */}}
{{- define "rookeeper.volumes" -}}
- name: chart
  configMap:
    name: {{ include "rookeeper.name" . }}
    defaultMode: 365 # 0555
    optional: {{ .isEarly | default false }}
- name: auth
  secret:
    secretName: {{ include "rookeeper.secretName" . | quote }}
    items: [{key: password, path: password}]
    optional: {{ .isEarly | default false }}
{{- /* It holds private keys. */}}
- name: tmp
  emptyDir: {medium: Memory, sizeLimit: 16Mi}
{{- range $use, $tls := .Values.tls }}
{{- if $tls.secretName }}
- name: tls-{{ $use }}
  secret:
    secretName: {{ $tls.secretName | quote }}
    items:
      - {key: tls.crt, path: tls.crt}
      - {key: tls.key, path: tls.key}
      - {key: ca.crt, path: ca.crt}
    optional: {{ $.isEarly | default false }}
{{- end }}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
