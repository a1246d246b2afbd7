{{- if .Values.networkPolicy.enabled }}
{{- $name := include "kvstore.name" . }}
{{- $labels := include "kvstore.labels" (list . "node") }}
{{- $release := omit (fromJson $labels) "app.kubernetes.io/component" | toJson -}}
# No pod of the release accepts connections, unless the next policy allows them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: {{ quote $name }}, labels: {{ $labels }} }
spec:
  podSelector: { matchLabels: {{ $release }} }
  policyTypes: [Ingress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: {{ $name }}-nodes, labels: {{ $labels }} }
spec:
  podSelector: { matchLabels: {{ $labels }} }
  policyTypes: [Ingress]
  ingress:
    - { from: [{ podSelector: { matchLabels: {{ $labels }} } }], ports: [{ port: 7201 }] }
    - { from: [{ podSelector: { matchLabels: {{ $release }} } }], ports: [{ port: 7101 }] }
    {{- /* An empty list of peers would admit everybody, so it gets no rule. */}}
    {{- with .Values.networkPolicy.clients }}
    - { from: {{ toJson . }}, ports: [{ port: 7101 }] }
    {{- end }}
    {{- range (.Values.serviceAccounts).namespaces }}
    - { from: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ quote . }} } } }], ports: [{ port: 7101 }] }
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - { from: {{ toJson . }}, ports: [{ port: 7301 }] }
    {{- end }}
{{- end }}
