{{- $name := .Release.Name }}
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
  # An upgrade must be able to replace pods that cannot start.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: { matchLabels: {{ $labels }} }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}-node, labels: {{ $labels }} }
automountServiceAccountToken: false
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
