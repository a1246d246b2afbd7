{{- $name := include "kvstore.name" . }}
{{- $account := print $name "-hooks" }}
{{- $labels := include "kvstore.labels" (list . "job") }}
{{- $before := "pre-install,pre-upgrade,pre-rollback" }}
{{- $after := "post-install,post-upgrade,post-rollback" }}
{{- $deleted := dict "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $around := merge (dict "helm.sh/hook" (print $before "," $after) "helm.sh/hook-weight" "-1") $deleted | toJson }}
{{- $prepare := printf "prepare, %s, --replicas, \"%d\", --storage-size, %s" (include "kvstore.certificateOptions" .) (int .Values.replicas) .Values.storage.size }}
{{- $roll := print "roll, " (include "kvstore.releaseOptions" .) }}
{{- if (.Values.serviceAccounts).namespaces }}{{ $roll = print $roll ", --trust-service-accounts" }}{{ end }}
{{- /* A scale-down removes nodes that these values no longer count, so the role names all 99 possible nodes. */}}
{{- $sets := list }}{{ $pods := list }}{{ $claims := list }}{{ $nodeSecrets := list }}
{{- range untilStep 1 100 1 }}
{{- $sets = append $sets (printf "%s-%d" $name .) }}
{{- $pods = append $pods (printf "%s-%d-0" $name .) }}
{{- $claims = append $claims (printf "data-%s-%d-0" $name .) }}
{{- $nodeSecrets = append $nodeSecrets (printf "%s-%d-tls" $name .) }}
{{- end -}}
# These permissions exist only while Helm runs one of the two jobs. Kubernetes cannot limit `create` or `list` by name.
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $account }}, labels: {{ $labels }}, annotations: {{ $around }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $account }}, labels: {{ $labels }}, annotations: {{ $around }} }
rules:
  {{- include "kvstore.certificateRules" (list . 99) | nindent 2 }}
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  - { apiGroups: [""], resources: [secrets], verbs: [get, update], resourceNames: [{{ $name }}-cluster, {{ $name }}-ca] }
  - { apiGroups: [""], resources: [secrets], verbs: [delete], resourceNames: {{ toJson $nodeSecrets }} }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [update, delete], resourceNames: {{ toJson $claims }} }
  - { apiGroups: [""], resources: [pods], verbs: [get, delete], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get, delete], resourceNames: {{ toJson $sets }} }
  {{- if .Values.tls.certManager.enabled }}
  - { apiGroups: [cert-manager.io], resources: [certificates], verbs: [create] }
  - { apiGroups: [cert-manager.io], resources: [certificates], verbs: [delete], resourceNames: {{ toJson $nodeSecrets }} }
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
  {{- include "kvstore.job" (list . $account $roll) | nindent 2 }}
