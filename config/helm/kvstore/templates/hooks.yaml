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
{{- end }}
{{- /* A scale-down removes nodes that these values no longer count, so the role names all 99 possible nodes. */}}
{{- $sets := list }}{{ $pods := list }}{{ $claims := list }}{{ $nodeSecrets := list }}
{{- range untilStep 1 100 1 }}
{{- $sets = append $sets (printf "%s-%d" $name .) }}
{{- $pods = append $pods (printf "%s-%d-0" $name .) }}
{{- $claims = append $claims (printf "data-%s-%d-0" $name .) }}
{{- $nodeSecrets = append $nodeSecrets (printf "%s-%d-tls" $name .) }}
{{- end }}
{{- $clientSecrets := list }}
{{- range concat (list "admin" "backup" "metrics") .Values.tls.clients }}
{{- $clientSecrets = append $clientSecrets (printf "%s-client-%s" $name .) }}
{{- end }}
{{- $otherSecrets := concat (list (print $name "-cluster") (print $name "-ca")) $clientSecrets -}}
# These permissions exist only while Helm runs one of the two jobs. Kubernetes cannot limit `create` or `list` by name.
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $account }}, labels: {{ $labels }}, annotations: {{ $around }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $account }}, labels: {{ $labels }}, annotations: {{ $around }} }
rules:
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  - { apiGroups: [""], resources: [secrets], verbs: [get, update], resourceNames: {{ toJson $otherSecrets }} }
  - { apiGroups: [""], resources: [secrets], verbs: [get, update, delete], resourceNames: {{ toJson $nodeSecrets }} }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [delete], resourceNames: {{ toJson $claims }} }
  - { apiGroups: [""], resources: [pods], verbs: [get], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get, delete], resourceNames: {{ toJson $sets }} }
  {{- if .Values.tls.certManager.enabled }}
  - { apiGroups: [cert-manager.io], resources: [certificates], verbs: [create] }
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, update, delete]
    resourceNames: {{ concat $clientSecrets $nodeSecrets | toJson }}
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
