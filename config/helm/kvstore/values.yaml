# The manual is docs/operating/kubernetes.md. values.schema.json validates these values.

# The prefix of all names, instead of the release name. Set it when this chart is a dependency of another one.
fullnameOverride: ""

# The number of nodes. Raising it joins nodes. Lowering it drains the last nodes and deletes their volumes.
replicas: 3
# The number of nodes that hold each key: 3 or 5. It is fixed at the installation.
replicasPerGroup: 3

image:
  # Build the image from the Dockerfile, push it to your registry, and name it here.
  repository: kvstore
  # The default is the chart's appVersion. `latest` is refused, because any restart could then change the release.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Further settings of the nodes (docs/reference/configuration.md), such as `HistorySecondsKept: 2h`.
settings: {}

# A node sizes its budgets to the memory limit, which must be at least 256Mi. See docs/operating/sizing.md.
# Without a CPU limit, it sizes its threads to the CPU request, but for at least two CPUs.
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }

storage:
  # Raising it grows the volumes, if their class allows expansion. Volumes never shrink.
  size: 20Gi
  # The default is the default class of the Kubernetes cluster. It is fixed at the installation.
  className: ""

# Encryption at rest (docs/operating/encryption.md). Each value names a secret whose entry `key` is a master key, as
# printed by `openssl rand -base64 32`. Keep a copy elsewhere, and never change a secret that is in use.
encryption:
  keySecret: ""
  # To rotate the key or to switch encryption off, move the name here. After the upgrade, run `kvctl encryption rewrite`.
  previousKeySecret: ""

topology:
  # Each node reads its zone and region from these labels of its machine, which needs a ClusterRole that may get nodes.
  # If both are empty, the chart creates nothing outside its namespace.
  zoneLabel: topology.kubernetes.io/zone
  regionLabel: topology.kubernetes.io/region
  # Without this list, the scheduler spreads the nodes over zones as far as it can. With it, the nodes are assigned to
  # these zones in turn. Volumes cannot change their zone, so do not change the zone of an existing node.
  zones: []
  # Runs each node on a machine of its own. Turn it off only for experiments.
  onePerMachine: true

# These apply to the pods of the nodes. `backup` and `jobs` take the same six values, and inherit only the tolerations.
nodeSelector: {}
affinity: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}
# Overrides fields of all pods. They run with the user, group and fsGroup 1654, except on OpenShift, which assigns them.
podSecurityContext: {}
# How long a stopping node keeps serving, so that the client service stops sending connections to it first.
shutdownDelaySeconds: 5

clusterDomain: cluster.local
# Makes the nodes advertise client addresses that end with clusterDomain, which must then be correct. Windows pods
# resolve only such names. Switch it off again before you roll back to a chart that lacks this value.
qualifiedAddresses: false

serviceAccounts:
  # The namespaces, which must exist, whose applications authenticate with the tokens of their service accounts. Each
  # gets the CA in the secret RELEASE-trust, and passes the network policy. The cluster trusts the issuer `kubernetes`
  # with the audience RELEASE.NAMESPACE, and its nodes get their own tokens to fetch its keys. Only the rules of that
  # issuer give permissions, so also revoke them when you remove a namespace.
  namespaces: []

tls:
  # Each name gets a client certificate in the secret RELEASE-client-NAME. The chart adds admin, backup and metrics.
  # With NAMESPACE/NAME, the secret is also delivered to that namespace, which must exist, and is renewed there.
  # Removing a name does not revoke its certificate, so also remove its user.
  clients: []
  # Without cert-manager, a job issues the certificates from the CA in the secret RELEASE-ca, which it creates unless
  # you provide it with the keys ca.crt and ca.key. With cert-manager, the job copies them from the secrets *.issued,
  # so run it several times between the renewal and the expiry of a certificate.
  renewalSchedule: "17 3 * * *"
  # The time within which all pods and applications load a changed secret. When the CA has changed, the job waits this
  # long twice, which must be shorter than the interval of its schedule.
  propagation: 10m
  # The choice between the job and cert-manager is fixed at the installation. The issuer must provide ca.crt.
  # If cert-manager's CA is replaced early, delete one of the secrets *.issued, so that the renewal job notices.
  # Use a CA that serves only KvStore, because any of its certificates with the common name `admin` is an administrator.
  # To destroy a cluster, also delete its Certificate objects, which have the label kvstore-release.
  certManager:
    enabled: false
    issuerRef: { group: cert-manager.io, kind: Issuer, name: "" }

networkPolicy:
  enabled: true
  # The peers that may reach the client port, in addition to the pods of the release.
  clients:
    - podSelector: {}
    - namespaceSelector: { matchLabels: { kvstore-client: "true" } }
  # The peers that may reach the metrics and the console.
  monitoring:
    - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }

backup:
  # Before you turn a running backup off or change its location, run `kvctl backup stop`.
  enabled: true
  # A directory in /backups, which is a volume of its own, or s3://BUCKET/PATH. A location belongs to one cluster.
  location: /backups/cluster
  every: 5s
  fullEvery: 24h
  keepFor: 7d
  # A secret whose entry `key` encrypts the backups, as printed by `openssl rand -base64 32`. Keep a copy elsewhere.
  keySecret: ""
  # With encryption.keySecret, the chart requires keySecret here too, unless this asks for unencrypted backups.
  allowPlaintext: false
  # A secret with the environment variables for S3 (docs/operating/s3.md).
  environmentSecret: ""
  # A secret whose entry ca.crt is the private CA of the S3 endpoint.
  caSecret: ""
  serviceAccountAnnotations: {}
  storage: { size: 50Gi, className: "" }
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 1Gi }

# A standby follows the backup of another cluster (docs/operating/standby.md). Its follower replaces the backup's
# container, and uses backup.keySecret, backup.environmentSecret and backup.caSecret. After a promotion, disable it,
# which starts the cluster's own backup in backup.location.
standby:
  enabled: false
  # The location of the primary's backup, as s3://BUCKET/PATH.
  location: ""
  # How far the standby stays behind on purpose, such as 1h.
  delay: ""

# With `auto`, these objects are created if the Prometheus Operator is installed.
monitoring:
  serviceMonitor: auto
  alerts: auto
  interval: 15s
  # The labels by which your Prometheus selects both objects.
  labels: {}

# A job never finishes beside an injected sidecar that keeps running. Turn the injection off with jobs.podLabels or
# jobs.podAnnotations, or use native sidecars.
jobs:
  # These also apply to the init container of a node.
  resources:
    requests: { cpu: 50m, memory: 64Mi }
    limits: { memory: 256Mi }
