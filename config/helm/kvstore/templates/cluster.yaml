{{- $name := include "kvstore.name" . }}
{{- $labels := include "kvstore.labels" (list . "node") -}}
# Clients first connect to this service, and then to the service of each node.
apiVersion: v1
kind: Service
metadata: { name: {{ quote $name }}, labels: {{ include "kvstore.labels" (list . "clients") }} }
spec:
  selector: {{ $labels }}
  ports: [{ name: clients, port: 7101 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: {{ quote $name }}, labels: {{ $labels }} }
spec:
  # With maxUnavailable, a StatefulSet whose only pod is absent would not count, and a second pod could be evicted.
  minAvailable: {{ sub .Values.replicas 1 }}
  # A node that is not ready can still be part of a quorum, so it may be evicted only while all others are ready.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector: { matchLabels: {{ $labels }} }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}-node, labels: {{ $labels }} }
automountServiceAccountToken: false
---
# The init container grows a new volume to the size of the other nodes' volumes. The node itself has the token only if
# serviceAccounts.namespaces is set.
{{- $claims := list }}
{{- range until (int .Values.replicas) }}{{ $claims = append $claims (printf "data-%s-%d-0" $name (add1 .)) }}{{ end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $name }}-node, labels: {{ $labels }} }
rules:
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [update], resourceNames: {{ toJson $claims }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $name }}-node, labels: {{ $labels }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-node }
subjects: [{ kind: ServiceAccount, name: {{ $name }}-node, namespace: {{ quote .Release.Namespace }} }]
{{- if or .Values.topology.zoneLabel .Values.topology.regionLabel }}
{{- $role := printf "kvstore:%s:%s" .Release.Namespace $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: {{ quote $role }}, labels: {{ $labels }} }
rules: [{ apiGroups: [""], resources: [nodes], verbs: [get] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: {{ quote $role }}, labels: {{ $labels }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}-node, namespace: {{ quote .Release.Namespace }} }]
{{- end }}
