{{- $name := include "kvstore.name" . }}
{{- $account := print $name "-renew" }}
{{- $labels := include "kvstore.labels" (list . "job") }}
{{- $renew := printf "renew, %s" (include "kvstore.certificateOptions" .) }}
{{- /* The secrets that the jobs deliver, by namespace. */}}
{{- $copies := dict }}
{{- range .Values.tls.clients }}
{{- if not (has (dir .) (list "." $.Release.Namespace)) }}
{{- $_ := set $copies (dir .) (append (get $copies (dir .) | default list) (printf "%s-client-%s" $name (base .))) }}
{{- end }}
{{- end }}
{{- range (.Values.serviceAccounts).namespaces }}
{{- $_ := set $copies . (append (get $copies . | default list) (print $name "-trust")) }}
{{- $renew = printf "%s, --deliver-ca, %q" $renew . }}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $account }}, labels: {{ $labels }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $account }}, labels: {{ $labels }} }
rules:
  - { apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ $name }}-ca, {{ $name }}-cluster] }
  {{- include "kvstore.certificateRules" (list . .Values.replicas) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $account }}, labels: {{ $labels }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }} }
subjects: [{ kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }} }]
---
# Argo CD ignores changes of hooks. It notices changed certificate values because this job has them too.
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
      {{- $rotate := printf "%s, --propagation, %s" $renew (.Values.tls.propagation | default "10m") }}
      {{- include "kvstore.job" (list . $account $rotate) | nindent 6 }}
{{- range $namespace, $secrets := $copies }}
{{- $role := printf "kvstore:%s:%s" $.Release.Namespace $name }}
{{- range $secrets }}
---
# The jobs fill this secret, so they need no permission to create secrets in another namespace.
apiVersion: v1
kind: Secret
metadata: { name: {{ . }}, namespace: {{ quote $namespace }}, labels: {{ $labels }} }
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ quote $role }}, namespace: {{ quote $namespace }}, labels: {{ $labels }} }
rules: [{ apiGroups: [""], resources: [secrets], verbs: [get, update], resourceNames: {{ toJson $secrets }} }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ quote $role }}, namespace: {{ quote $namespace }}, labels: {{ $labels }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $role }} }
subjects: [{ kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote $.Release.Namespace }} }]
{{- end }}
{{- if $copies }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-deliver
  labels: {{ $labels }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "kvstore.job" (list . $account $renew) | nindent 2 }}
{{- end }}
