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
{{- $secrets := .Values.image.pullSecrets | default list }}
{{- range (.Values.global).imagePullSecrets }}
{{- $secrets = append $secrets (ternary (dict "name" .) . (kindIs "string" .)) }}
{{- end }}
{{- with uniq $secrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "rookeeper.repository" -}}
{{- with (.Values.global).imageRegistry -}}
{{- /* The first component is a registry if it has a dot or a port, or is localhost. */ -}}
{{ trimSuffix "/" . }}/{{ regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $.Values.image.repository "" }}
{{- else -}}
{{ .Values.image.repository }}
{{- end -}}
{{- end }}

{{- define "rookeeper.container" -}}
image: {{ printf "%s:%s" (include "rookeeper.repository" .) (.Values.image.tag | default .Chart.AppVersion) | quote }}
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

{{/*
Changes a copy of the values, so that a pod can start before the objects that they name exist. A
parent chart or an Argo CD application creates those only after the hook.
*/}}
{{- define "rookeeper.makeEarly" -}}
{{- $_ := set . "serviceAccountName" .scaling.before.serviceAccountName }}
{{- $_ := set . "priorityClassName" "" }}
{{- $references := list }}
{{- range .extraEnv }}
  {{- $references = concat $references (list (.valueFrom).secretKeyRef (.valueFrom).configMapKeyRef) }}
{{- end }}
{{- $volumes := list }}
{{- $names := list }}
{{- range .extraVolumes }}
  {{- $names = append $names .name }}
  {{- $isEmpty := has .name $.scaling.before.emptyVolumes }}
  {{- $volumes = append $volumes (ternary (dict "name" .name "emptyDir" dict) . $isEmpty) }}
  {{- range append ((.projected).sources | default list) . }}
    {{- $references = concat $references (list .secret .configMap) }}
  {{- end }}
{{- end }}
{{- $_ := set . "extraVolumes" $volumes }}
{{- range compact $references }}
  {{- $_ := set . "optional" true }}
{{- end }}
{{- range .scaling.before.emptyVolumes }}
  {{- if not (has . $names) }}
    {{- fail (printf "scaling.before.emptyVolumes names %s, which is not in extraVolumes" .) }}
  {{- end }}
{{- end }}
{{- end }}
