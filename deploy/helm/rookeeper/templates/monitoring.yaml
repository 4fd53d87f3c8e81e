{{- range $part := list "serviceMonitor" "prometheusRule" "dashboard" }}
{{- if and (get $.Values.metrics $part).enabled (not $.Values.metrics.enabled) }}
{{- fail (printf "metrics.%s.enabled needs metrics.enabled" $part) }}
{{- end }}
{{- end }}
{{- if .Values.metrics.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "rookeeper.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
    {{- with .Values.metrics.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "rookeeper.ensembleLabels" . | nindent 6 }}
      app.kubernetes.io/component: members
  endpoints:
    - port: metrics
      interval: {{ .Values.metrics.serviceMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ include "rookeeper.job" . | quote }}}
        # A pod's name outlasts its address.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.metrics.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "rookeeper.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
    {{- with .Values.metrics.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- /* Each release alerts only on its own members. */}}
{{- $rules := .Files.Get "monitoring/alerts.yml" | replace `job=~"rookeeper.*"` (printf "job=%q" (include "rookeeper.job" .)) }}
spec:
  groups:
    {{- (fromYaml $rules).groups | toYaml | nindent 4 }}
    # A pod without an address is no target, so the other rules have no series for it.
    - name: rookeeper-kubernetes
      rules:
        - alert: RookeeperNoTargets
          expr: absent(up{job={{ include "rookeeper.job" . | quote }}})
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: {{ printf "Prometheus finds no member of %s." (include "rookeeper.job" .) | quote }}
            description: Check that the pods are scheduled, and that Prometheus selects the ServiceMonitor.
{{- end }}
{{- if .Values.metrics.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "rookeeper.name" . }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
    {{- with .Values.metrics.dashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  rookeeper.json: {{ .Files.Get "monitoring/dashboard.json" | quote }}
{{- end }}
