{{/* The names of objects must match src/KvStore.Cli/Kubernetes/HelmRelease.cs. */}}

{{/* The prefix of all names, which kvctl takes as the name of the release. */}}
{{- define "kvstore.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name) -}}
{{- fail "The release name, or fullnameOverride, must start with a letter, and have at most 40 lowercase letters, digits and hyphens." -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* (list ROOT COMPONENT): these labels never change, so they also serve as selectors. */}}
{{- define "kvstore.labels" -}}
{{- dict "app.kubernetes.io/name" "kvstore" "app.kubernetes.io/instance" (include "kvstore.name" (first .))
  "app.kubernetes.io/component" (last .) | toJson -}}
{{- end }}

{{/*
(list ROOT VALUES LABELS CONTAINER): a pod template up to the fields that all pods share, which meet the Pod Security
level "restricted". VALUES has the labels, annotations and scheduling of this kind of pod.
*/}}
{{- define "kvstore.pod" -}}
{{- $root := first . }}
{{- $values := index . 1 }}
{{- /* The default policy would make every data file accessible to the group again at each start. */}}
{{- $security := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- /* OpenShift assigns the ids, and refuses any others. */}}
{{- if not ($root.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
{{- $_ := merge $security (dict "runAsUser" 1654 "runAsGroup" 1654 "fsGroup" 1654) }}
{{- end }}
{{- range $field, $value := $root.Values.podSecurityContext }}{{ $_ := set $security $field $value }}{{ end -}}
metadata:
  labels: {{ merge (fromJson (index . 2)) (default dict $values.podLabels) | toJson }}
  annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" (last .)) (default dict $values.podAnnotations) | toJson }}
spec:
  enableServiceLinks: false
  securityContext: {{ toJson $security }}
  {{- with $root.Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- with $values.tolerations | default $root.Values.tolerations }}
  tolerations: {{ toJson . }}
  {{- end }}
  {{- range $field := list "nodeSelector" "affinity" "priorityClassName" }}
  {{- with get $values $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
{{- end }}

{{/*
(RESOURCES): without a CPU limit, .NET would size its threads and buffers for all CPUs of the machine. It gets at least
two, so that background work does not take the only worker.
*/}}
{{- define "kvstore.processors" -}}
{{- $request := dig "requests" "cpu" "" . | toString }}
{{- if and $request (not (dig "limits" "cpu" "" .)) }}
{{- $cpus := divf (trimSuffix "m" $request) (ternary 1000 1 (hasSuffix "m" $request)) -}}
- { name: DOTNET_PROCESSOR_COUNT, value: "{{ max 2 (ceil $cpus) }}" }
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

{{/* The release and the options of all jobs, as items of a flow sequence. */}}
{{- define "kvstore.releaseOptions" -}}
{{ include "kvstore.name" . | quote }}, --cluster-domain, {{ quote .Values.clusterDomain }}
{{- if .Values.qualifiedAddresses }}, --qualified-addresses{{ end }}
{{- end }}

{{/* The end of the host names that clients dial, after ".svc". */}}
{{- define "kvstore.clientDomain" -}}
{{ if .Values.qualifiedAddresses }}.{{ .Values.clusterDomain }}{{ end }}
{{- end }}

{{/* The release and the options of the jobs that issue certificates, as items of a flow sequence. */}}
{{- define "kvstore.certificateOptions" -}}
{{ include "kvstore.releaseOptions" . }}
{{- range .Values.tls.clients }}, --client, {{ quote . }}{{ end }}
{{- with .Values.tls.certManager }}
{{- if .enabled }}, --issuer, {{ .issuerRef.group }}/{{ .issuerRef.kind }}/{{ .issuerRef.name }}{{ end }}
{{- end }}
{{- end }}

{{/* (list ROOT NODES): the permissions to issue the certificates of all clients and of this number of nodes. */}}
{{- define "kvstore.certificateRules" -}}
{{- $root := first . }}
{{- $name := include "kvstore.name" $root }}
{{- $secrets := list }}
{{- range until (int (last .)) }}{{ $secrets = append $secrets (printf "%s-%d-tls" $name (add1 .)) }}{{ end }}
{{- range concat (list "admin" "backup" "metrics") $root.Values.tls.clients }}
{{- $secrets = append $secrets (printf "%s-client-%s" $name (base .)) }}
{{- end -}}
- { apiGroups: [""], resources: [secrets], verbs: [get, update], resourceNames: {{ uniq $secrets | toJson }} }
{{- if $root.Values.tls.certManager.enabled }}
{{- $issued := list }}{{ range uniq $secrets }}{{ $issued = append $issued (print . ".issued") }}{{ end }}
- { apiGroups: [""], resources: [secrets], verbs: [get, delete], resourceNames: {{ toJson $issued }} }
- { apiGroups: [cert-manager.io], resources: [certificates], verbs: [get, update], resourceNames: {{ uniq $secrets | toJson }} }
{{- end }}
{{- end }}

{{/* (list ROOT ACCOUNT ARGUMENTS): the specification of a job that runs `kvctl kubernetes ARGUMENTS`. */}}
{{- define "kvstore.job" -}}
{{- $root := first . -}}
{{- /* kvctl retries what can be retried, so only a pod that was evicted runs again. */ -}}
backoffLimit: 0
podFailurePolicy: { rules: [{ action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }] }
template:
  {{- include "kvstore.pod" (list $root $root.Values.jobs (include "kvstore.labels" (list $root "job")) "kvctl") | nindent 2 }}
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
