{{/* The names of objects must match src/KvStore.Cli/Kubernetes/HelmRelease.cs. */}}

{{/* (list ROOT COMPONENT): these labels never change, so they also serve as selectors. */}}
{{- define "kvstore.labels" -}}
{{- $root := first . -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $root.Release.Name) -}}
{{- fail "The release name must start with a letter, and have at most 40 lowercase letters, digits and hyphens." -}}
{{- end -}}
{{- dict "app.kubernetes.io/name" "kvstore" "app.kubernetes.io/instance" $root.Release.Name
  "app.kubernetes.io/component" (last .) | toJson -}}
{{- end }}

{{/* The fields that all pods share. They meet the Pod Security level "restricted". */}}
{{- define "kvstore.pod" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1654
  runAsGroup: 1654
  fsGroup: 1654
  {{- /* The default would make every data file accessible to the group again at each start. */}}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "kvstore.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
{{- end }}

{{/* Makes kvctl use the certificate in /tls. */}}
{{- define "kvstore.credentials" -}}
- { name: KVCTL_CA, value: /tls/ca.crt }
- { name: KVCTL_CERT, value: /tls/tls.crt }
- { name: KVCTL_KEY, value: /tls/tls.key }
{{- end }}

{{/* The options of the jobs that issue certificates, as items of a flow sequence. */}}
{{- define "kvstore.certificateOptions" -}}
--cluster-domain, {{ quote .Values.clusterDomain }}{{ range .Values.tls.clients }}, --client, {{ quote . }}{{ end }}
{{- end }}

{{/* (list ROOT ACCOUNT ARGUMENTS): the specification of a job that runs `kvctl kubernetes ARGUMENTS`. */}}
{{- define "kvstore.job" -}}
{{- $root := first . -}}
{{- /* kvctl retries what can be retried, so only a pod that was evicted runs again. */ -}}
backoffLimit: 0
podFailurePolicy: { rules: [{ action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }] }
template:
  metadata:
    labels: {{ include "kvstore.labels" (list $root "job") }}
  spec:
    {{- include "kvstore.pod" $root | nindent 4 }}
    serviceAccountName: {{ index . 1 }}
    restartPolicy: Never
    containers:
      - name: kvctl
        {{- include "kvstore.container" $root | nindent 8 }}
        command: [kvctl, kubernetes, {{ last . }}]
        resources: {{ toJson $root.Values.jobs.resources }}
        volumeMounts: [{ name: tmp, mountPath: /tmp }]
    volumes: [{ name: tmp, emptyDir: { medium: Memory } }]
{{- end }}

{{/* (list SWITCH ROOT KIND): prints "true" if the object of the Prometheus Operator is wanted. */}}
{{- define "kvstore.monitors" -}}
{{- $switch := toString (first .) -}}
{{- $installed := (index . 1).Capabilities.APIVersions.Has (print "monitoring.coreos.com/v1/" (last .)) -}}
{{- if or (eq $switch "true") (and (eq $switch "auto") $installed) }}true{{ end -}}
{{- end }}
