{{- if .Values.backup.enabled }}
{{- $backup := .Values.backup }}
{{- $name := print .Release.Name "-backup" }}
{{- $labels := include "kvstore.labels" (list . "backup") }}
{{- $hasVolume := hasPrefix "/" $backup.location -}}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}, labels: {{ $labels }}, annotations: {{ toJson $backup.serviceAccountAnnotations }} }
automountServiceAccountToken: false
{{- if $hasVolume }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: {{ $name }}, labels: {{ $labels }}, annotations: { helm.sh/resource-policy: keep } }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: {{ $backup.storage.size }} } }
  {{- with $backup.storage.className }}
  storageClassName: {{ quote . }}
  {{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: {{ $name }}, labels: {{ $labels }} }
spec:
  replicas: 1
  # Only one process may write to a location. The cluster retains the writes in between.
  strategy: { type: Recreate }
  selector: { matchLabels: {{ $labels }} }
  template:
    metadata: { labels: {{ $labels }} }
    spec:
      {{- include "kvstore.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: backup
          {{- include "kvstore.container" . | nindent 10 }}
          command:
            [kvctl, backup, run, {{ quote $backup.location }}, --every, {{ $backup.every }},
            --full-every, {{ $backup.fullEvery }}, --keep-for, {{ $backup.keepFor }}
            {{- if $backup.keySecret }}, --key-file, /backup-key/key{{ end }}]
          {{- with $backup.environmentSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          env:
            - { name: KVCTL_ENDPOINTS, value: "https://{{ .Release.Name }}.{{ .Release.Namespace }}.svc:7101" }
            {{- include "kvstore.credentials" . | nindent 12 }}
          resources: {{ toJson $backup.resources }}
          volumeMounts:
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- if $hasVolume }}
            - { name: backups, mountPath: /backups }
            {{- end }}
            {{- if $backup.keySecret }}
            - { name: key, mountPath: /backup-key, readOnly: true }
            {{- end }}
      volumes:
        - { name: tls, secret: { secretName: {{ .Release.Name }}-client-backup, defaultMode: 288 } } # 0440
        - { name: tmp, emptyDir: {} }
        {{- if $hasVolume }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ $name }} } }
        {{- end }}
        {{- with $backup.keySecret }}
        - { name: key, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
        {{- end }}
{{- end }}
