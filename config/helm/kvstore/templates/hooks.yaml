{{- $name := .Release.Name }}
{{- $account := print $name "-hooks" }}
{{- $labels := include "kvstore.labels" (list . "job") }}
{{- $before := "pre-install,pre-upgrade,pre-rollback" }}
{{- $after := "post-install,post-upgrade,post-rollback" }}
{{- $deleted := dict "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $around := merge (dict "helm.sh/hook" (print $before "," $after) "helm.sh/hook-weight" "-1") $deleted | toJson }}
{{- $prepare := printf "prepare, %q, --replicas, \"%d\", %s" $name (int .Values.replicas) (include "kvstore.certificateOptions" .) }}
{{- if .Values.tls.certManager.enabled }}
{{- with .Values.tls.certManager.issuerRef }}
{{- $prepare = printf "%s, --issuer, %s/%s/%s" $prepare .group .kind .name }}
{{- end }}
{{- end -}}
# These permissions exist only while Helm runs one of the two jobs.
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $account }}, labels: {{ $labels }}, annotations: {{ $around }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $account }}, labels: {{ $labels }}, annotations: {{ $around }} }
rules:
  - { apiGroups: [""], resources: [secrets], verbs: [get, create, update, delete] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, delete] }
  - { apiGroups: [""], resources: [pods], verbs: [get] }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create] }
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get, delete] }
  {{- if .Values.tls.certManager.enabled }}
  - { apiGroups: [cert-manager.io], resources: [certificates], verbs: [get, create, update, delete] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $account }}, labels: {{ $labels }}, annotations: {{ $around }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }} }
subjects: [{ kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }} }]
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-prepare
  labels: {{ $labels }}
  annotations: {{ merge (dict "helm.sh/hook" $before) $deleted | toJson }}
spec:
  {{- include "kvstore.job" (list . $account $prepare) | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-roll
  labels: {{ $labels }}
  annotations: {{ merge (dict "helm.sh/hook" $after) $deleted | toJson }}
spec:
  {{- include "kvstore.job" (list . $account (printf "roll, %q" $name)) | nindent 2 }}
