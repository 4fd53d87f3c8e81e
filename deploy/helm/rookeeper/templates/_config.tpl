{{/* zoo.cfg, without the keys that start.sh adds. */}}
{{- define "rookeeper.config" -}}
{{- $tls := .Values.tls -}}
{{- $own := dict
  "reconfigEnabled" true
  "standaloneEnabled" false
  "db.autocreate" false
  "quorumListenOnAllIPs" true
  "clientPort" 2181
  "rookeeper.limitsFile" "/chart/limits.conf"
  "admin.enableServer" .Values.backup.enabled
-}}
{{- if not (include "rookeeper.hasPlaintext" .) }}
  {{- $_ := set $own "clientPortAddress" "127.0.0.1" }}
{{- end }}
{{- if $tls.client.secretName }}
  {{- $_ := set $own "secureClientPort" 2281 }}
  {{- $_ := set $own "ssl.keyStore.location" "/tmp/client.pem" }}
  {{- $_ := set $own "ssl.trustStore.location" "/tls/client/ca.crt" }}
  {{- $_ := set $own "ssl.clientAuth" $tls.client.clientAuth }}
{{- end }}
{{- if $tls.quorum.secretName }}
  {{- $_ := set $own "sslQuorum" (ne $tls.quorum.mode "accept") }}
  {{- $_ := set $own "portUnification" (ne $tls.quorum.mode "require") }}
{{- end }}
{{- /* The admin server uses the stores of the quorum ports. */}}
{{- $store := include "rookeeper.adminTls" . }}
{{- if and $store (or $tls.quorum.secretName .Values.backup.enabled) }}
  {{- $_ := set $own "ssl.quorum.keyStore.location" (printf "/tmp/%s.pem" $store) }}
  {{- $_ := set $own "ssl.quorum.trustStore.location" (printf "/tls/%s/ca.crt" $store) }}
{{- end }}
{{- if .Values.backup.enabled }}
  {{- $_ := set $own "admin.restore.enabled" false }}
  {{- if $store }}
    {{- $_ := set $own "admin.forceHttps" true }}
    {{- $_ := set $own "admin.needClientAuth" true }}
  {{- end }}
{{- end }}
{{- if .Values.metrics.enabled }}
  {{- $_ := set $own "metricsProvider.className" "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider" }}
{{- end }}

{{- $reserved := list
  "server\\..*" "group.*" "weight.*" "peerType" "dynamicConfigFile" "dataDir" "dataLogDir"
  "clientPortAddress" "secureClientPort" "sslQuorum" "portUnification" "skipACL"
  "DigestAuthenticationProvider\\..*" "rookeeper\\.strictMembership" "admin\\.serverPort"
  "metricsProvider\\.httpPort"
}}
{{- $config := dict }}
{{- range $key, $value := .Values.config }}
  {{- if or (hasKey $own $key) (regexMatch (printf "^(%s)$" (join "|" $reserved)) $key) }}
    {{- fail (printf "config.%s cannot be set, because the chart depends on its value" $key) }}
  {{- end }}
  {{- /* Helm prints a large number with an exponent, and JSON does not. */}}
  {{- $_ := set $config $key (ternary $value (toJson $value) (kindIs "string" $value)) }}
{{- end }}
{{- /* No certificate has a new pod's address, and its PTR name is late. A user's choice stays. */}}
{{- $choices := list (keys $config) .Values.extraEnv | toJson }}
{{- if and $tls.quorum.secretName (not (regexMatch "quorum\\.(clientH|h)ostnameVerification|fips-mode" $choices)) }}
  {{- $_ := set $config "ssl.quorum.clientHostnameVerification" "false" }}
{{- end }}
{{- /* The liveness probe needs ruok. */}}
{{- $words := get $config "4lw.commands.whitelist" }}
{{- $_ := set $config "4lw.commands.whitelist" (list "ruok" $words | compact | join ",") }}
{{- range $key, $value := $config }}
{{ $key }}={{ $value }}
{{- end }}
{{- range $key, $value := $own }}
{{ $key }}={{ $value }}
{{- end }}
{{- end }}
