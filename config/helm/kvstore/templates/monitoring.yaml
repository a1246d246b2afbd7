{{- $name := include "kvstore.name" . }}
{{- $nodes := include "kvstore.labels" (list . "node") }}
{{- $labels := merge (fromJson (include "kvstore.labels" (list . "monitoring"))) .Values.monitoring.labels | toJson }}
{{- $cluster := printf "%s/%s" .Release.Namespace $name }}
{{- $isScraped := include "kvstore.monitors" (list .Values.monitoring.serviceMonitor . "ServiceMonitor") }}
{{- if $isScraped }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: { name: {{ quote $name }}, labels: {{ $labels }} }
spec:
  selector: { matchLabels: {{ $nodes }} }
  endpoints:
    - port: http
      path: /metrics
      scheme: https
      interval: {{ .Values.monitoring.interval }}
      tlsConfig:
        serverName: {{ quote $name }}
        ca: { secret: { name: {{ $name }}-client-metrics, key: ca.crt } }
        cert: { secret: { name: {{ $name }}-client-metrics, key: tls.crt } }
        keySecret: { name: {{ $name }}-client-metrics, key: tls.key }
      relabelings:
        # The alerts and the dashboard depend on this job name, and on an instance name that outlives the pod.
        - { action: replace, targetLabel: job, replacement: kvstore }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_service_name] }
        - { action: replace, targetLabel: kvstore, replacement: {{ quote $cluster }} }
{{- end }}
{{- if include "kvstore.monitors" (list .Values.monitoring.alerts . "PrometheusRule") }}
{{- /* alerts.yml is a copy of config/prometheus/alerts.yml. Each rule is limited to the series of this release. */}}
{{- $alerts := .Files.Get "alerts.yml" | required "alerts.yml is missing from the chart" | fromYaml }}
{{- $own := printf "kvstore=%q" $cluster }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $scoped := regexReplaceAll `\b(kvstore[_:]\w+|up|process_\w+)\b` .expr (printf "${1}{%s}" $own) | replace "}{" "," }}
{{- /* A pod that is absent or not scheduled has no address, so its series `up` disappears instead of becoming 0. */}}
{{- if and $isScraped (eq .alert "KvStoreMajorityDown") }}
{{- $scoped = printf `%s or 0 * absent(up{%s,job="kvstore"})` $scoped $own }}
{{- else if and $isScraped (eq .alert "KvStoreNodeDown") }}
{{- range until (int $.Values.replicas) }}
{{- $scoped = printf `%s or absent(up{%s,job="kvstore",instance="%s-%d"})` $scoped $own $name (add1 .) }}
{{- end }}
{{- end }}
{{- $_ := set . "expr" $scoped }}
{{- $_ = merge .labels (dict "kvstore" $cluster "namespace" $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- if and .Values.backup.enabled (not .Values.standby.enabled) }}
{{- $expected := dict "record" "kvstore:backup_expected" "expr" "vector(1)" "labels" (dict "kvstore" $cluster) }}
{{- $group := first $alerts.groups }}
{{- $_ := set $group "rules" (prepend $group.rules $expected) }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: { name: {{ quote $name }}, labels: {{ $labels }} }
spec:
  {{- toYaml $alerts | nindent 2 }}
{{- end }}
