apiVersion: apps/v1
kind: StatefulSet
metadata: { name: kvstore }
spec:
  serviceName: kvstore
  replicas: 3
  # A pod's ordinal is its node id. Kubernetes 1.28 and later expose the ordinal as a label.
  ordinals: { start: 1 }
  # No node becomes ready before a majority runs, so the pods must start together.
  podManagementPolicy: Parallel
  # With parallel pods, a RollingUpdate deletes a healthy pod even while another pod is down, and it ignores the
  # disruption budget. Apply changes with rollout.sh, which evicts the pods instead.
  updateStrategy: { type: OnDelete }
  selector: { matchLabels: { app: kvstore } }
  template:
    metadata: { labels: { app: kvstore } }
    spec:
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        runAsGroup: 1654
        fsGroup: 1654
        # The default would make every data file accessible to the group again at each start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: { matchLabels: { app: kvstore } } }
      containers:
        - name: node
          image: kvstore
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          env:
            - { name: KVSTORE_NodeId, valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } }
            # Without a CPU limit, .NET would size its threads for the whole machine. Raise this with the CPU request.
            - { name: DOTNET_PROCESSOR_COUNT, value: "2" }
            - { name: KVSTORE_Token, value: change-me }
            - { name: KVSTORE_Tls, value: required }
            - { name: KVSTORE_TlsAuthorityFile, value: /tls/ca.crt }
            - { name: KVSTORE_TlsCertificateFile, value: "/tls/node-$(KVSTORE_NodeId).crt" }
            - { name: KVSTORE_TlsKeyFile, value: "/tls/node-$(KVSTORE_NodeId).key" }
            # Kubernetes gives each pod the addresses of the services that exist when the pod starts.
            - { name: KVSTORE_Founders__0__NodeId, value: "1" }
            - { name: KVSTORE_Founders__0__ClientAddress, value: "$(KVSTORE_1_SERVICE_HOST):7101" }
            - { name: KVSTORE_Founders__0__PeerAddress, value: "$(KVSTORE_1_SERVICE_HOST):7201" }
            - { name: KVSTORE_Founders__1__NodeId, value: "2" }
            - { name: KVSTORE_Founders__1__ClientAddress, value: "$(KVSTORE_2_SERVICE_HOST):7101" }
            - { name: KVSTORE_Founders__1__PeerAddress, value: "$(KVSTORE_2_SERVICE_HOST):7201" }
            - { name: KVSTORE_Founders__2__NodeId, value: "3" }
            - { name: KVSTORE_Founders__2__ClientAddress, value: "$(KVSTORE_3_SERVICE_HOST):7101" }
            - { name: KVSTORE_Founders__2__PeerAddress, value: "$(KVSTORE_3_SERVICE_HOST):7201" }
          ports:
            - { name: clients, containerPort: 7101 }
            - { name: nodes, containerPort: 7201 }
            - { name: http, containerPort: 7301 }
          # /healthz answers while the node loads its data. The ten minutes are for releases up to 0.2.0, which do not.
          startupProbe: { httpGet: { path: /healthz, port: http, scheme: HTTPS }, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 300 }
          readinessProbe: { httpGet: { path: "/readyz?for=traffic", port: http, scheme: HTTPS }, periodSeconds: 2, successThreshold: 2, failureThreshold: 2 }
          livenessProbe: { httpGet: { path: /healthz, port: http, scheme: HTTPS }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 }
          # The node sizes its budgets to the memory limit. See docs/operating/sizing.md.
          resources: { requests: { cpu: "1", memory: 2Gi }, limits: { memory: 2Gi } }
          volumeMounts: [{ name: data, mountPath: /data }, { name: tls, mountPath: /tls, readOnly: true }]
      volumes:
        # The secret is mounted as a directory, because files mounted with subPath are not updated on renewal.
        - { name: tls, secret: { secretName: kvstore-tls, defaultMode: 0440 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 20Gi } } }
