# Machines are emptied one after the other.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: kvstore }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: kvstore } }
---
# Clients are the pods of this namespace, and of others only what a label lets in. Health and metrics are open.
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
