{{- if not .Values.tls.certManager.enabled }}
{{- $name := .Release.Name }}
{{- $account := print $name "-renew" }}
{{- $labels := include "kvstore.labels" (list . "job") -}}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $account }}, labels: {{ $labels }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $account }}, labels: {{ $labels }} }
rules:
  - { apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ $name }}-ca, {{ $name }}-cluster] }
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, update]
    resourceNames:
      {{- range until (int .Values.replicas) }}
      - {{ $name }}-{{ add1 . }}-tls
      {{- end }}
      {{- range concat (list "admin" "backup" "metrics") .Values.tls.clients }}
      - {{ $name }}-client-{{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $account }}, labels: {{ $labels }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }} }
subjects: [{ kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }} }]
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: {{ $account }}, labels: {{ $labels }} }
spec:
  schedule: {{ quote .Values.tls.renewalSchedule }}
  # With Forbid, one job whose pod cannot start would prevent all later renewals.
  concurrencyPolicy: Replace
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      {{- $renew := printf "renew, %q, %s" $name (include "kvstore.certificateOptions" .) }}
      {{- include "kvstore.job" (list . $account $renew) | nindent 6 }}
{{- end }}
