# Each node has an address of its own that outlives its pod: by these nodes and clients dial it. Clients begin at https://kvstore:7101.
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
  # Nodes have to find each other before they serve.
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
