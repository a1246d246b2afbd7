# Clients first connect to https://kvstore:7101. Each node also has its own service, whose address outlives the pod.
apiVersion: v1
kind: Service
metadata: { name: kvstore }
spec:
  selector: { app: kvstore }
  ports: [{ name: clients, port: 7101 }]
---
apiVersion: v1
kind: Service
metadata: { name: kvstore-1 }
spec:
  selector: { statefulset.kubernetes.io/pod-name: kvstore-1 }
  # The nodes must reach each other before they can become ready.
  publishNotReadyAddresses: true
  ports: [{ name: clients, port: 7101 }, { name: nodes, port: 7201 }]
---
apiVersion: v1
kind: Service
metadata: { name: kvstore-2 }
spec:
  selector: { statefulset.kubernetes.io/pod-name: kvstore-2 }
  publishNotReadyAddresses: true
  ports: [{ name: clients, port: 7101 }, { name: nodes, port: 7201 }]
---
apiVersion: v1
kind: Service
metadata: { name: kvstore-3 }
spec:
  selector: { statefulset.kubernetes.io/pod-name: kvstore-3 }
  publishNotReadyAddresses: true
  ports: [{ name: clients, port: 7101 }, { name: nodes, port: 7201 }]
