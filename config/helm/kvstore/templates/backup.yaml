{{- /* A standby runs its follower instead of a backup, with the same credentials for the location. */}}
{{- $standby := .Values.standby }}
{{- if or .Values.backup.enabled $standby.enabled }}
{{- $backup := .Values.backup }}
{{- if and (.Values.encryption | default dict).keySecret (not (or $standby.enabled $backup.keySecret $backup.allowPlaintext)) }}
{{- fail "The nodes encrypt their data, so the backups need a key too. Set backup.keySecret, or ask for plain text with backup.allowPlaintext=true. See the upgrade steps of 0.10.0." }}
{{- end }}
{{- $release := include "kvstore.name" . }}
{{- $name := print $release "-backup" }}
{{- $labels := include "kvstore.labels" (list . "backup") }}
{{- $hasVolume := and (not $standby.enabled) (hasPrefix "/" $backup.location) -}}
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
    {{- include "kvstore.pod" (list . $backup $labels "backup") | nindent 4 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: backup
          {{- include "kvstore.container" . | nindent 10 }}
          command:
            {{- if $standby.enabled }}
            [kvctl, standby, run, {{ quote $standby.location }}{{ with $standby.delay }}, --delay, {{ . }}{{ end }}
            {{- else }}
            [kvctl, backup, run, {{ quote $backup.location }}, --every, {{ $backup.every }},
            --full-every, {{ $backup.fullEvery }}, --keep-for, {{ $backup.keepFor }}
            {{- if $backup.allowPlaintext }}, --allow-plaintext{{ end }}
            {{- end }}
            {{- if $backup.keySecret }}, --key-file, /backup-key/key{{ end }}]
          {{- with $backup.environmentSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          env:
            - { name: KVCTL_ENDPOINTS, value: "https://{{ $release }}.{{ .Release.Namespace }}.svc:7101" }
            {{- include "kvstore.credentials" . | nindent 12 }}
            {{- include "kvstore.processors" $backup.resources | nindent 12 }}
            {{- if $backup.caSecret }}
            - { name: SSL_CERT_FILE, value: /s3-ca/ca.crt }
            {{- end }}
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
            {{- if $backup.caSecret }}
            - { name: s3-ca, mountPath: /s3-ca, readOnly: true }
            {{- end }}
      volumes:
        {{- $user := ternary "admin" "backup" $standby.enabled }}
        - { name: tls, secret: { secretName: {{ $release }}-client-{{ $user }}, defaultMode: 288 } } # 0440
        - { name: tmp, emptyDir: {} }
        {{- if $hasVolume }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ $name }} } }
        {{- end }}
        {{- with $backup.keySecret }}
        - { name: key, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
        {{- end }}
        {{- with $backup.caSecret }}
        - { name: s3-ca, secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] } }
        {{- end }}
{{- end }}
