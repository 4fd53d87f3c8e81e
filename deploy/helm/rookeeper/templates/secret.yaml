{{- if not .Values.auth.existingSecret }}
{{- /* An upgrade keeps the password, because running servers know only the old one. */}}
{{- $old := lookup "v1" "Secret" .Release.Namespace (include "rookeeper.secretName" .) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "rookeeper.name" . }}-auth
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rookeeper.labels" . | nindent 4 }}
  # The Secret stays if auth.existingSecret is later set to its name, and after an uninstallation.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
type: Opaque
data:
  password: {{ dig "data" "password" (randAlphaNum 32 | b64enc) $old | quote }}
{{- end }}
