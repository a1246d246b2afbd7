{{- /*
Each node is a StatefulSet of one pod, because the pods of one StatefulSet all mount the same secrets. The job `prepare`
writes the secrets: the node's own certificate, and the token, node ids and addresses of the cluster.
*/ -}}
{{- $name := include "kvstore.name" . }}
{{- $labels := include "kvstore.labels" (list . "node") }}
{{- $topology := .Values.topology }}
{{- $encryption := .Values.encryption | default dict }}
{{- $pod := pick .Values "podLabels" "podAnnotations" "priorityClassName" "affinity" | deepCopy }}
{{- if $topology.onePerMachine }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (fromJson $labels)) }}
{{- $terms := append (dig "affinity" "podAntiAffinity" $required list $pod) $apart }}
{{- $pod = mergeOverwrite $pod (dict "affinity" (dict "podAntiAffinity" (dict $required $terms))) }}
{{- end }}
{{- range $index := until (int .Values.replicas) }}
{{- $ordinal := add1 $index }}
{{- $node := printf "%s-%d" $name $ordinal }}
{{- $host := printf "%s.%s.svc" $node $.Release.Namespace }}
{{- $selector := merge (dict "kvstore-node" (toString $ordinal)) (fromJson $labels) | toJson }}
{{- $_ := set $pod "nodeSelector" (deepCopy $.Values.nodeSelector) }}
{{- if $topology.zones }}
{{- $_ = set $pod.nodeSelector $topology.zoneLabel (index $topology.zones (mod $index (len $topology.zones))) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata: { name: {{ $node }}, labels: {{ $labels }} }
spec:
  selector: { statefulset.kubernetes.io/pod-name: {{ $node }}-0 }
  # The nodes must reach each other before they can become ready.
  publishNotReadyAddresses: true
  ports: [{ name: clients, port: 7101 }, { name: nodes, port: 7201 }, { name: http, port: 7301 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: {{ $node }}, labels: {{ $labels }} }
spec:
  replicas: 1
  serviceName: {{ $node }}
  # The job `roll` restarts the pods, one at a time.
  updateStrategy: { type: OnDelete }
  selector: { matchLabels: {{ $selector }} }
  template:
    {{- include "kvstore.pod" (list $ $pod $selector "node") | nindent 4 }}
      serviceAccountName: {{ $name }}-node
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add $.Values.shutdownDelaySeconds 30 }}
      {{- if and $topology.zoneLabel (not $topology.zones) }}
      # A strict constraint could keep a pod from returning to its volume after a scale-down.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ quote $topology.zoneLabel }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: {{ $labels }} }
      {{- end }}
      initContainers:
        - name: locate
          {{- include "kvstore.container" $ | nindent 10 }}
          command:
            [kvctl, kubernetes, locate, $(POD), $(MACHINE), /config/location.json, --release, {{ quote $name }}
            {{- with $topology.zoneLabel }}, --zone-label, {{ quote . }}{{ end }}
            {{- with $topology.regionLabel }}, --region-label, {{ quote . }}{{ end }}]
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: MACHINE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
          resources: {{ toJson $.Values.jobs.resources }}
          volumeMounts:
            - { name: config, mountPath: /config }
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
      containers:
        - name: node
          {{- include "kvstore.container" $ | nindent 10 }}
          envFrom: [{ secretRef: { name: {{ $name }}-cluster } }]
          env:
            - name: KVSTORE_NodeId
              valueFrom: { secretKeyRef: { name: {{ $name }}-cluster, key: NODE_ID_{{ $ordinal }} } }
            - { name: KVSTORE_CONFIG, value: /config/location.json }
            - { name: KVSTORE_ClientAddress, value: "{{ $host }}{{ include "kvstore.clientDomain" $ }}:7101" }
            - { name: KVSTORE_PeerAddress, value: "{{ $host }}:7201" }
            - { name: KVSTORE_HttpAddress, value: "{{ $host }}:7301" }
            - { name: KVSTORE_ReplaceLostNode, value: "true" }
            - { name: KVSTORE_ReplicasPerGroup, value: "{{ $.Values.replicasPerGroup }}" }
            {{- if $.Values.standby.enabled }}
            - { name: KVSTORE_BootstrapAsStandby, value: "true" }
            {{- end }}
            - { name: KVSTORE_Tls, value: required }
            - { name: KVSTORE_TlsAuthorityFile, value: /tls/ca.crt }
            - { name: KVSTORE_TlsCertificateFile, value: /tls/tls.crt }
            - { name: KVSTORE_TlsKeyFile, value: /tls/tls.key }
            {{- if $encryption.keySecret }}
            - { name: KVSTORE_EncryptionKeyFile, value: /master-key/key }
            {{- end }}
            {{- if $encryption.previousKeySecret }}
            - { name: KVSTORE_EncryptionPreviousKeyFile, value: /previous-master-key/key }
            {{- end }}
            {{- range $key, $value := $.Values.settings }}
            - name: KVSTORE_{{ $key }}
              value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}
            {{- end }}
            - { name: KVCTL_ENDPOINTS, value: "https://localhost:7101" }
            {{- include "kvstore.credentials" $ | nindent 12 }}
            {{- include "kvstore.processors" $.Values.resources | nindent 12 }}
          ports:
            - { name: clients, containerPort: 7101 }
            - { name: nodes, containerPort: 7201 }
            - { name: http, containerPort: 7301 }
          # /healthz also answers while the node loads its data, or waits for a quorum or for its admission.
          startupProbe:
            { httpGet: { path: /healthz, port: http, scheme: HTTPS }, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 60 }
          # A group without a quorum must not take the other groups out of the service. The pods that it lacks are not
          # ready, so the disruption budget still refuses evictions.
          readinessProbe:
            { httpGet: { path: "/readyz?for=traffic", port: http, scheme: HTTPS }, periodSeconds: 2, timeoutSeconds: 2, successThreshold: 2, failureThreshold: 2 }
          livenessProbe:
            { httpGet: { path: /healthz, port: http, scheme: HTTPS }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 }
          lifecycle: { preStop: { sleep: { seconds: {{ $.Values.shutdownDelaySeconds }} } } }
          resources: {{ toJson $.Values.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /config, readOnly: true }
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- if $encryption.keySecret }}
            - { name: master-key, mountPath: /master-key, readOnly: true }
            {{- end }}
            {{- if $encryption.previousKeySecret }}
            - { name: previous-master-key, mountPath: /previous-master-key, readOnly: true }
            {{- end }}
            {{- if ($.Values.serviceAccounts).namespaces }}
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            {{- end }}
      volumes:
        - { name: config, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        - { name: tls, secret: { secretName: {{ $node }}-tls, defaultMode: 288 } } # 0440
        {{- with $encryption.keySecret }}
        - { name: master-key, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
        {{- end }}
        {{- with $encryption.previousKeySecret }}
        - { name: previous-master-key, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
        {{- end }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 600 }
              - configMap: { name: kube-root-ca.crt }
              - downwardAPI: { items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }] }
  # This template is immutable, so the job `prepare` deletes the StatefulSet, but not its pod, when the size changes.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data, labels: { kvstore-release: {{ quote $name }} } }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ $.Values.storage.size }} } }
        {{- with $.Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- end }}
