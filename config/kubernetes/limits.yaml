# Node drains and rollout.sh take down at most one pod at a time, and none while another pod is not ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: kvstore }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: kvstore } }
---
# Admits clients from this namespace and from namespaces with the label below. The HTTP port is open to all pods.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: kvstore }
spec:
  podSelector: { matchLabels: { app: kvstore } }
  policyTypes: [Ingress]
  ingress:
    - { from: [{ podSelector: { matchLabels: { app: kvstore } } }], ports: [{ port: 7201 }, { port: 7101 }] }
    - { from: [{ podSelector: {} }, { namespaceSelector: { matchLabels: { kvstore-client: "true" } } }], ports: [{ port: 7101 }] }
    - ports: [{ port: 7301 }]
