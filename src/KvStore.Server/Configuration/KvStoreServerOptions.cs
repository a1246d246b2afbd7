using System.Net;
using KvStore.Node;
using KvStore.Server.Platform;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Configuration;

/// <summary>
/// The settings of a node. Addresses have the form <c>HOST:PORT</c>. Sizes and durations use the unit in the property's
/// name. <see cref="KvStoreServer"/> throws <see cref="ConfigurationException"/> for an invalid value;
/// <c>KvStore.Server --help</c> lists the allowed ranges.
/// </summary>
public sealed record KvStoreServerOptions
{
    private readonly ulong? _nodeId;
    private readonly int? _replicaLoops, _applyWorkers;

    /// <summary>This node's id. It is 0 for a joining node that receives its id from the cluster.</summary>
    [Setting("This node's id. A joining node receives its id from the cluster and keeps it.",
        DefaultText = "1, or the id stored in the data directory")]
    public ulong NodeId
    {
        get => _nodeId ?? (Join.Length > 0 ? 0UL : 1UL);
        init => _nodeId = value > 0 ? value : null;
    }

    /// <summary>The directory for the node's data. Only one process can use it at a time.</summary>
    [Setting("The directory for all of the node's data. Only one process can use it at a time. `~/` expands to the "
        + "home directory.", AllowedText = "a path")]
    public string DataDirectory { get; init; } = "kvstore-data";

    /// <summary>The address at which clients reach this node's gRPC API.</summary>
    [Setting("The address at which clients reach this node's gRPC API.")]
    public string ClientAddress { get; init; } = "127.0.0.1:7101";

    /// <summary>Further client ports for etcd keyspaces, such as <c>blue=2379,green=2389</c>.</summary>
    [Setting("Further client ports, on each of which the etcd API serves one keyspace, such as "
        + "`blue=2379,green=2389`. They use the interface and the TLS settings of the client port.",
        AllowedText = "comma-separated `KEYSPACE=PORT`")]
    public string EtcdPorts { get; init; } = "";

    /// <summary>Whether the users of etcd keyspaces may send passwords and tokens without TLS.</summary>
    [Setting("Allows the users of etcd keyspaces to send passwords and tokens in plain text, as etcd does. Set it on "
        + "all nodes or on none. The node then refuses calls to etcd keyspaces while it cannot reach the meta group. "
        + "Without TLS, every client remains an administrator of the cluster, and can back up those keyspaces.")]
    public bool EtcdPasswordsWithoutTls { get; init; }

    /// <summary>The bcrypt cost of new passwords of the users of etcd keyspaces.</summary>
    [Setting("The bcrypt cost of new passwords of the users of etcd keyspaces.", Min = BcryptCost.Min,
        Max = BcryptCost.Max)]
    public int EtcdBcryptCost { get; init; } = 10;

    /// <summary>The address at which other nodes reach this node.</summary>
    [Setting("The address at which other nodes reach this node.")]
    public string PeerAddress { get; init; } = "127.0.0.1:7201";

    /// <summary>The address to bind for clients. If empty, <see cref="ClientAddress"/> is bound.</summary>
    [Setting("The address to bind for clients if it differs from the advertised one, for example behind a proxy or "
        + "in a container.", DefaultText = "`ClientAddress`")]
    public string ClientListenAddress { get; init; } = "";

    /// <summary>The address to bind for other nodes. If empty, <see cref="PeerAddress"/> is bound.</summary>
    [Setting("The address to bind for other nodes if it differs from the advertised one.",
        DefaultText = "`PeerAddress`")]
    public string PeerListenAddress { get; init; } = "";

    /// <summary>The HTTP/1.1 address for /healthz, /readyz and /metrics.</summary>
    [Setting("The HTTP address for the health checks `/healthz` and `/readyz` and for `/metrics`.")]
    public string HttpAddress { get; init; } = "127.0.0.1:7301";

    /// <summary>Whether the client port serves the HTTP API.</summary>
    [Setting("Serves the HTTP API under `/v1/` at `ClientAddress`.")]
    public bool HttpApiEnabled { get; init; } = true;

    /// <summary>Whether the HTTP port serves the web console. The server program enables it by default.</summary>
    [Setting("Serves the web console at `HttpAddress`.", DefaultText = "true, but false in an embedded node")]
    public bool ConsoleEnabled { get; init; }

    /// <summary>Whether the console can change keys in a cluster without users.</summary>
    [Setting("Allows the console to change keys in a cluster without users. Needs `ConsoleRemoteKeys`.")]
    public bool ConsoleWrites { get; init; }

    /// <summary>Whether the console shows keys in a cluster without users.</summary>
    [Setting("Allows the console to show keys in a cluster without users, to local and remote browsers alike.")]
    public bool ConsoleRemoteKeys { get; init; }

    /// <summary>The comma-separated host names under which browsers open the console without TLS.</summary>
    [Setting("Further host names, separated by commas, under which the console and the HTTP API answer without TLS. "
        + "IP addresses, `localhost` and the node's own host name are always allowed.", AllowedText = "host names")]
    public string ConsoleHosts { get; init; } = "";

    /// <summary>
    /// A string that all initial members share. With the list of members, it determines the cluster id.
    /// </summary>
    [Setting("A string that must be identical on all initial members. Together with `Founders`, it determines the "
        + "cluster id. Fixed when the cluster is bootstrapped.", AllowedText = "any non-empty text")]
    public string Token { get; init; } = "kvstore";

    /// <summary>
    /// The id of the original cluster, to turn a copy of its data directories into a separate cluster.
    /// </summary>
    [Setting("The id of the cluster that the data directory was copied from. With a new `Token` and `Founders`, it "
        + "turns the copy into a separate cluster.", AllowedText = "a cluster id")]
    public string SeparateFromCluster { get; init; } = "";

    /// <summary>
    /// The initial members of the cluster. The list must be the same on all of them. If it is empty, this node
    /// bootstraps a single-node cluster.
    /// </summary>
    public IReadOnlyList<FounderOptions> Founders { get; init; } = [];

    /// <summary>
    /// The comma-separated client URLs of a running cluster for a node with an empty data directory to join.
    /// </summary>
    [Setting("One or more nodes of a running cluster for this node to join, such as `http://10.0.0.1:7101`. "
        + "An empty data directory then never bootstraps a cluster, whatever `Founders` lists. The setting is not "
        + "needed after the node has joined.", AllowedText = "comma-separated URLs")]
    public string Join { get; init; } = "";

    /// <summary>Whether a joining node with an empty data directory replaces the lost node that has its id.</summary>
    [Setting("Lets a node with `Join`, `NodeId` and an empty data directory replace the lost node with that id, "
        + "without `kvctl node replace`. The lost node's data can never be used again, so enable this only where a "
        + "node cannot start without its volume, as in Kubernetes.")]
    public bool ReplaceLostNode { get; init; }

    /// <summary>The node's failure zone. If it is empty, the node keeps the zone that it has.</summary>
    [Setting("The failure zone of this node, which overrides its entry in `Founders`. The replicas of each group are "
        + "spread across zones. A node that restarts without a zone keeps the previous one.")]
    public string Zone { get; init; } = "";

    /// <summary>The node's region. If it is empty, the node keeps the region that it has.</summary>
    [Setting("The region of this node, which overrides its entry in `Founders`. Placement policies name regions. A "
        + "node that restarts without a region keeps the previous one.", AllowedText = RegionNames.Allowed)]
    public string Region { get; init; } = "";

    /// <summary>Whether the node compresses the data that it sends to nodes in other regions.</summary>
    [Setting("Compresses the data that this node sends to nodes in other regions. Reloaded when the configuration "
        + "file changes.")]
    public bool CompressBetweenRegions { get; init; } = true;

    /// <summary>Whether a node that accepts plain-text connections may bind non-loopback addresses.</summary>
    [Setting("Allows a node that accepts plain-text connections to bind addresses other than loopback.")]
    public bool Insecure { get; init; }

    /// <summary>Whether connections use TLS and are authenticated with certificates.</summary>
    [Setting("The TLS mode. `off` uses plain text. `required` uses mutual TLS (mTLS), although users can sign in "
        + "with a password instead of a certificate. `optional` accepts TLS and plain text, for migrating a running "
        + "cluster.")]
    public TlsMode Tls { get; init; }

    /// <summary>The PEM file with the trusted certificate authority (CA), or with several during a rotation.</summary>
    [Setting("The PEM file with the certificate of the trusted certificate authority (CA). It holds several "
        + "certificates during a CA rotation.", AllowedText = "a path")]
    public string TlsAuthorityFile { get; init; } = "";

    /// <summary>
    /// The PEM file with the node's certificate and any intermediates. It is reloaded when it changes.
    /// </summary>
    [Setting("The PEM file with this node's certificate, followed by any intermediate certificates. The file is "
        + "reloaded when its content changes.", AllowedText = "a path")]
    public string TlsCertificateFile { get; init; } = "";

    /// <summary>The PEM file with the private key. If empty, <see cref="TlsCertificateFile"/> holds the key.</summary>
    [Setting("The PEM file with the certificate's private key.",
        DefaultText = "`TlsCertificateFile`", AllowedText = "a path")]
    public string TlsKeyFile { get; init; } = "";

    /// <summary>The file with the master key for encryption at rest: 32 bytes in base64.</summary>
    [Setting("The file with the master key for encryption at rest: 32 bytes in base64.", AllowedText = "a path")]
    public string EncryptionKeyFile { get; init; } = "";

    /// <summary>A shell command that prints the master key, instead of <see cref="EncryptionKeyFile"/>.</summary>
    [Setting("A shell command that prints the master key within 60 s, instead of `EncryptionKeyFile`.")]
    public string EncryptionKeyCommand { get; init; } = "";

    /// <summary>The file with the earlier master key, to rotate that key or to switch encryption off.</summary>
    [Setting("The file with the earlier master key, to rotate it or switch encryption off.", AllowedText = "a path")]
    public string EncryptionPreviousKeyFile { get; init; } = "";

    /// <summary>A shell command that prints the earlier master key.</summary>
    [Setting("A shell command that prints the earlier master key, instead of `EncryptionPreviousKeyFile`.")]
    public string EncryptionPreviousKeyCommand { get; init; } = "";

    /// <summary>The directory of the audit log. If empty, <c>audit</c> in the data directory is used.</summary>
    [Setting("The directory of the audit log. Setting it also enables auditing when `Tls` is not `required`.",
        DefaultText = "`audit` in `DataDirectory`", AllowedText = "a path")]
    public string AuditDirectory { get; init; } = "";

    /// <summary>
    /// The comma-separated key prefixes whose reads and writes are audited, or <c>*</c> for all keys.
    /// </summary>
    [Setting("The key prefixes whose reads and writes are audited. `*` audits all keys. Reloaded when the "
        + "configuration file changes.", AllowedText = "comma-separated prefixes")]
    public string AuditPrefixes { get; init; } = "";

    /// <summary>The size in MiB at which an audit log file is rotated.</summary>
    [Setting("The size at which an audit log file is rotated. One previous file is kept.", Max = 1 << 20)]
    public int AuditFileMebibytesMax { get; init; } = 32;

    /// <summary>The per-user rate limit on this node in operations per second, or 0 for no limit.</summary>
    [Setting("The per-user rate limit on this node, in operations per second. 0 means no limit. Reloaded when the "
        + "configuration file changes.", Min = 0)]
    public int ShareOperationsPerSecond { get; init; }

    /// <summary>The per-user quota on this node in request and response bytes per second, or 0 for no limit.</summary>
    [Setting("The per-user quota on this node, in request and response bytes per second. 0 means no limit. Reloaded "
        + "when the configuration file changes.", Min = 0)]
    public int ShareBytesPerSecond { get; init; }

    /// <summary>Overrides of the rate limits for individual users, such as <c>batch=500/1MiB,web=0/0</c>.</summary>
    [Setting("Overrides of both rate limits for individual users, such as `batch=500/1MiB,web=0/0`. Reloaded when "
        + "the configuration file changes.", AllowedText = "comma-separated `USER=OPERATIONS/BYTES`")]
    public string SharesOfUsers { get; init; } = "";

    /// <summary>The number of Raft groups that hold data in a new cluster.</summary>
    [Setting("The number of Raft groups that hold data in a new cluster, in addition to the meta group, which holds "
        + "the cluster map. Automatic balancing adds groups as nodes join.", Max = 64)]
    public int DataGroups { get; init; } = 4;

    /// <summary>The replication factor of each group. It is fixed at bootstrap.</summary>
    [Setting("The replication factor: the number of nodes that hold each group. Fixed when the cluster is "
        + "bootstrapped.", Max = 5)]
    public int ReplicasPerGroup { get; init; } = 3;

    /// <summary>Whether a new cluster starts with automatic balancing on. It is read only at bootstrap.</summary>
    [Setting("Starts a new cluster with automatic balancing on, so that it adds groups and splits, moves and merges "
        + "ranges by itself. Give every initial member the same value. After the bootstrap, only `kvctl cluster "
        + "balance` changes the mode.")]
    public bool BalanceNewCluster { get; init; } = true;

    /// <summary>The size from which balancing splits a keyspace to even out the data.</summary>
    [Setting("The size of a keyspace and its indexes from which balancing splits it to even out the data. Give every "
        + "node the same value.", Min = 0)]
    public int BalanceKeyspaceMebibytes { get; init; } = 1024;

    /// <summary>The utilization from which balancing moves load away from a group.</summary>
    [Setting("The utilization of a leader's CPUs, or of a group's apply thread, from which balancing moves load away. "
        + "With 0, only request rates count. Give every node the same value.", Min = 0, Max = 100)]
    public int BalanceUtilizationPercent { get; init; } = 50;

    /// <summary>Whether a new cluster starts as a standby.</summary>
    [Setting("Starts a new cluster as a standby, so that it refuses writes and reports its lag even before `kvctl "
        + "standby run` starts. Give every initial member the same value. It has no effect after the bootstrap.")]
    public bool BootstrapAsStandby { get; init; }

    /// <summary>The number of seconds after which an unresponsive node's replicas are rebuilt on other nodes.</summary>
    [Setting("How long a node may be unresponsive before its replicas are rebuilt on other nodes. They are not "
        + "rebuilt while a second node is also unresponsive.", Max = 10_000_000)]
    public int SilentNodeSecondsMax { get; init; } = 1800;

    /// <summary>The rate limit in MiB per second for copying replicas from this node, or 0 for no limit.</summary>
    [Setting("The maximum amount of data per second that this node sends to replicas that are being copied from it. "
        + "0 means no limit.", Min = 0)]
    public int CopyRateMebibytesMax { get; init; }

    /// <summary>The combined rate limit in MiB per second for background transfers, or 0 for no limit.</summary>
    [Setting("The maximum amount of data per second, before compression, that this node sends for replica copies, "
        + "range moves and full backups and accepts from restores, imports and migrations, all together. 0 means no "
        + "limit. Reloaded when the configuration file changes.", Min = 0)]
    public int BackgroundRateMebibytesMax { get; init; }

    /// <summary>The interval in seconds at which stored data is verified, or 0 to verify only on request.</summary>
    [Setting("The interval at which the node verifies (scrubs) all its stored data. With 0, data is verified only on "
        + "request.", Min = 0)]
    public int ScrubIntervalSeconds { get; init; } = 43_200;

    /// <summary>The rate limit in MiB per second for the verification of stored data.</summary>
    [Setting("The maximum amount of data per second that scrubbing reads.")]
    public int ScrubRateMebibytesMax { get; init; } = 32;

    /// <summary>The combined rate limit of index builds, in records per second.</summary>
    [Setting("The maximum number of records per second that index builds read. The value of the meta group's leader "
        + "applies.")]
    public int IndexBuildRecordsPerSecond { get; init; } = 20_000;

    /// <summary>The interval between a leader's heartbeats, in milliseconds.</summary>
    [Setting("The interval between a leader's heartbeats.", Max = 60_000)]
    public int HeartbeatMilliseconds { get; init; } = 100;

    /// <summary>The lower bound of the election timeout in milliseconds. It must be at least two heartbeats.</summary>
    [Setting("The lower bound of the randomized election timeout. Failover takes about one election timeout. The "
        + "value must be at least twice `HeartbeatMilliseconds`.", Min = 2, Max = 600_000)]
    public int ElectionTimeoutMinMilliseconds { get; init; } = 500;

    /// <summary>The upper bound of the election timeout in milliseconds. It must exceed the lower bound.</summary>
    [Setting("The upper bound of the randomized election timeout. The value must be greater than "
        + "`ElectionTimeoutMinMilliseconds`.", Min = 3, Max = 1_200_000)]
    public int ElectionTimeoutMaxMilliseconds { get; init; } = 1000;

    /// <summary>The fraction, from 0 to below 0.5, by which one node's clock may run faster than another's.</summary>
    [Setting("The fraction by which one node's clock may run faster than another's, such as `0.05` or `5%`. A higher "
        + "value shortens the leader lease.")]
    public double ClockDriftMaxFraction { get; init; } = 0.05;

    /// <summary>
    /// Whether leaders serve linearizable reads under a clock-based lease instead of asking a quorum.
    /// </summary>
    [Setting("Lets a leader serve linearizable reads under its leader lease, without a round trip to a quorum. Reads "
        + "can then be stale if a clock pauses, as in a suspended virtual machine. Set it on all nodes.")]
    public bool LeaseReads { get; init; }

    /// <summary>The number of threads that run Raft.</summary>
    [Setting("The number of threads that run Raft for the node's groups. As many further threads run their "
        + "transactions, leases and locks.",
        Max = 64, DefaultText = "half the usable CPU cores")]
    public int ReplicaLoops { get => _replicaLoops ?? ThreadsFor(coresEach: 2); init => _replicaLoops = value; }

    /// <summary>The number of threads that apply committed log entries.</summary>
    [Setting("The number of threads that apply committed log entries.",
        Max = 64, DefaultText = "a quarter of the usable CPU cores")]
    public int ApplyWorkers { get => _applyWorkers ?? ThreadsFor(coresEach: 4); init => _applyWorkers = value; }

    /// <summary>
    /// The maximum size of a value, and of a write through the etcd API, in bytes. It can be up to 10 MiB, but only
    /// etcd keyspaces accept values above 3 MiB.
    /// </summary>
    [Setting("The maximum size of a value, and of a write through the etcd API. Only etcd keyspaces accept values "
        + "above 3 MiB.", Max = 10 << 20)]
    public int ValueBytesMax { get; init; } = 1536 << 10;

    /// <summary>The amount of log in MiB after which a group is checkpointed.</summary>
    [Setting("The amount of log after which a group is checkpointed. Many small records cause earlier checkpoints.",
        Max = 65_536)]
    public int CheckpointLogMebibytes { get; init; } = 64;

    /// <summary>The size limit of the write-ahead log (WAL), in MiB.</summary>
    [Setting("The size limit of the write-ahead log (WAL). At the limit, writes wait for checkpoints. Values below "
        + "512MiB make checkpoints more frequent.", Max = 1 << 20)]
    public int WalTargetMebibytes { get; init; } = 1536;

    /// <summary>The size of one WAL segment file, in MiB.</summary>
    [Setting("The size of one WAL segment file.", Max = 1024)]
    public int WalSegmentMebibytes { get; init; } = 64;

    /// <summary>Whether finished files of the record log are compressed in the background.</summary>
    [Setting("Compresses finished files of the record log in the background. Files that are "
        + "already compressed stay readable if it is false.")]
    public bool CompressLogFiles { get; init; } = true;

    /// <summary>How long the files of a log that is being overwritten stay uncompressed, in seconds.</summary>
    [Setting("How long the files of an overwritten log stay uncompressed if the disk has room.", Min = 0)]
    public int CompressionDelaySeconds { get; init; } = 600;

    /// <summary>The free disk space in MiB below which writes are refused.</summary>
    [Setting("The minimum free disk space. Writes to a group fail with `RESOURCE_EXHAUSTED` while one of its voting "
        + "nodes has less. Reads continue.", Max = 1 << 20)]
    public int DiskReserveMebibytes { get; init; } = 256;

    /// <summary>
    /// The node's memory limit in MiB, or 0 for that of the container or the machine. In an embedded node, it limits
    /// the node's estimate of its own data instead of the whole process.
    /// </summary>
    [Setting("The node's memory limit, to which it sizes its budgets. Near the limit, it compacts history early and "
        + "then refuses writes with `RESOURCE_EXHAUSTED`. Set it if other programs or nodes share the memory.", Min = 0,
        DefaultText = "the memory of the container or the machine", AllowedText = "0, or 256MiB or more")]
    public int MemoryMebibytesMax { get; init; }

    /// <summary>The memory in MiB for the records of all groups. Records that do not fit stay on disk.</summary>
    [Setting("The memory for the records of all groups, with at least 8MiB per group. It is allocated as records are "
        + "written. Records that do not fit stay on disk.", Min = 16, Max = 1 << 20)]
    public int RecordMemoryMebibytes { get; init; } = 256;

    /// <summary>
    /// The most memory in MiB for caching records that were read from disk. With 0, the cache is off. With -1, it may
    /// use half of the node's memory limit.
    /// </summary>
    [Setting("The most memory for caching records that were read from disk. The cache grows as records are read, and "
        + "shrinks when the node needs the memory.", Min = -1, Max = 1 << 20,
        DefaultText = "half of the memory limit", AllowedText = "0 (off) to 1TiB, or -1 for the default")]
    public int RecordCacheMebibytes { get; init; } = -1;

    /// <summary>The memory in MiB for the key indexes of all groups, or 0 to derive it from the node's limit.</summary>
    [Setting("The memory for the key indexes of all groups. Index pages that do not fit are read from disk, and "
        + "history that needs more than a quarter of it is compacted early.", Min = 0, Max = 1 << 20,
        DefaultText = "half of the memory limit, after the record memory")]
    public int IndexMemoryMebibytes { get; init; }

    /// <summary>The maximum size of queued writes per group, in MiB.</summary>
    [Setting("The maximum size of queued writes per group. Further writes fail immediately with `RESOURCE_EXHAUSTED`.",
        Max = 65_536)]
    public int QueueMebibytesMax { get; init; } = 64;

    /// <summary>The number of seconds after which an idle client session expires.</summary>
    [Setting("The time after which an idle client session expires.", Min = 10, Max = 86_400)]
    public int SessionTimeToLiveSeconds { get; init; } = 600;

    /// <summary>The maximum size of client sessions and their cached results per group, in MiB.</summary>
    [Setting("The maximum size of client sessions and their cached results per group. Above it, the least recently "
        + "used sessions expire (`SESSION_EXPIRED`). At most 512 MiB are used.", Max = 65_536)]
    public int SessionMebibytesMax { get; init; } = 64;

    /// <summary>The maximum size of leases and their attached keys per group, in MiB.</summary>
    [Setting("The maximum size of leases and the names of their keys per group. Above it, grants and puts with a "
        + "lease fail with `RESOURCE_EXHAUSTED`. A group uses the value of the node that received its latest grant. "
        + "At most 4 GiB are used.", Max = 65_536)]
    public int LeaseMebibytesMax { get; init; } = 256;

    /// <summary>The maximum number of open watches on the node.</summary>
    [Setting("The maximum number of open watches on the node. Further ones fail with `RESOURCE_EXHAUSTED`.",
        Max = 100_000_000)]
    public int WatchesMax { get; init; } = 100_000;

    /// <summary>The number of seconds for which superseded values can be read and watched.</summary>
    [Setting("The history retention: how long superseded values remain available to reads and watches, unless "
        + "`HistoryRevisionsKept` is reached first.", Max = 31_536_000)]
    public int HistorySecondsKept { get; init; } = 3600;

    /// <summary>The maximum number of past revisions that a range retains, regardless of their age.</summary>
    [Setting("The maximum number of past revisions that each range retains, regardless of their age.",
        Min = 100, Max = 1_000_000_000)]
    public int HistoryRevisionsKept { get; init; } = 1_000_000;

    /// <summary>The maximum history in MiB that a range retains for backups and exports.</summary>
    [Setting("The maximum history that each range retains beyond the normal retention until a continuous backup "
        + "(`kvctl backup run`) has stored it. Above it, history is discarded and the backup has a gap. The same limit "
        + "applies to the snapshots of full backups and exports.",
        Max = 1_048_576)]
    public int BackupHistoryMebibytesMax { get; init; } = 1024;

    /// <summary>The number of seconds that a graceful shutdown may take.</summary>
    [Setting("How long a stopping node may take to transfer leadership and finish the requests in flight.", Max = 600)]
    public int ShutdownSecondsMax { get; init; } = 10;

    internal const string TextLog = "text", JsonLog = "json";

    /// <summary>The URL of an OTLP/HTTP receiver for metrics. If empty, no metrics are exported.</summary>
    [Setting("The OpenTelemetry (OTLP) receiver to which metrics are exported over HTTP/protobuf, such as "
        + "`http://127.0.0.1:4318`. Without it, nothing is exported.", AllowedText = "an HTTP or HTTPS URL")]
    public string OtlpEndpoint { get; init; } = "";

    /// <summary>The HTTP headers for OTLP exports, as comma-separated <c>NAME=VALUE</c> pairs.</summary>
    [Setting("The HTTP headers for `OtlpEndpoint`, as `NAME=VALUE,NAME=VALUE` with URL-encoded values. If it is "
        + "empty, `OTEL_EXPORTER_OTLP_HEADERS` applies.", AllowedText = "comma-separated `NAME=VALUE`")]
    public string OtlpHeaders { get; init; } = "";

    /// <summary>The log format of the server program: <c>text</c> or <c>json</c>.</summary>
    [Setting("The log format, `text` or `json`. Both write one line per message.", AllowedText = "`text` or `json`")]
    public string LogFormat { get; init; } = TextLog;

    /// <summary>The server program's minimum log level and overrides, such as <c>info,KvStore.Node=debug</c>.</summary>
    [Setting("The minimum log level (`debug`, `info`, `warn`, `fail` or `crit`), optionally followed by overrides "
        + "per category, such as `info,KvStore.Node=debug`. Reloaded when the configuration file changes.",
        AllowedText = "`LEVEL,CATEGORY=LEVEL,…`")]
    public string LogLevels { get; init; } = "info";

    /// <summary>The duration in milliseconds above which a call is logged, or 0 to log none.</summary>
    [Setting("The duration above which a call is logged with the time of each stage. 0 disables this log. Reloaded "
        + "when the configuration file changes.", Min = 0, Max = 3_600_000)]
    public int SlowCallMilliseconds { get; init; } = 1000;

    /// <summary>The duration in milliseconds above which a call is kept for kvctl slow, or 0 to keep none.</summary>
    [Setting("The duration above which a call, or a key lock that is still held, is listed by `kvctl slow`. 0 lists "
        + "none. Reloaded when the configuration file changes.", Min = 0, Max = 3_600_000)]
    public int SlowCallHistoryMilliseconds { get; init; } = 100;

    /// <summary>For fault tests only: whether the history of slow calls takes every call.</summary>
    [Setting("For fault tests only. Records every call as slow, whatever its duration.")]
    public bool TestEveryCallIsSlow { get; init; }

    /// <summary>For fault tests only: the drift of the node's clock, in parts per million.</summary>
    [Setting("For fault tests only. Makes the node's clock run faster than the machine's by this many parts per "
        + "million, or slower if negative.", Min = -500_000, Max = 500_000)]
    public int TestClockRatePartsPerMillion { get; init; }

    /// <summary>
    /// For fault tests only: the interval in milliseconds at which the drift reverses, or 0 for never.
    /// </summary>
    [Setting("For fault tests only. Reverses the direction of the simulated clock drift at this interval. 0 keeps "
        + "the drift constant.", Min = 0, Max = 3_600_000)]
    public int TestClockStrobeMilliseconds { get; init; }

    /// <summary>For fault tests only: the number of seconds by which the node's clock is ahead.</summary>
    [Setting("For fault tests only. Sets the node's clock ahead of the machine's by this amount.",
        Min = 0, Max = 1_000_000_000)]
    public int TestClockAheadSeconds { get; init; }

    /// <summary>For local clusters only: the simulated round trip to other regions, or 0 for none.</summary>
    [Setting("For local clusters only. Simulates this round trip to callers in other regions, by relaying the "
        + "advertised addresses to the listen addresses. `kvctl local up --round-trip` sets it.", Min = 0, Max = 1000)]
    public int TestRoundTripMilliseconds { get; init; }

    /// <summary>For local clusters only: the greatest random addition to the simulated round trip.</summary>
    [Setting("For local clusters only. The greatest random addition to `TestRoundTripMilliseconds`.",
        Min = 0, Max = 1000)]
    public int TestJitterMilliseconds { get; init; }

    /// <summary>Problems in the settings that do not prevent the start. They are logged as warnings.</summary>
    internal IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>The name of a setting that is not validated, so that a test can use an out-of-range value.</summary>
    internal string? UncheckedSetting { get; init; }

    /// <summary>The port that is advertised to clients.</summary>
    internal int ClientPort =>
        int.Parse(ClientAddress.AsSpan(ClientAddress.LastIndexOf(':') + 1),
            System.Globalization.CultureInfo.InvariantCulture);

    /// <summary>The endpoint that the node binds for clients.</summary>
    public IPEndPoint ClientEndPoint =>
        AddressText.EndPointOf(ClientListenAddress.Length > 0 ? ClientListenAddress : ClientAddress);
    /// <summary>The endpoint that the node binds for other nodes.</summary>
    public IPEndPoint PeerEndPoint =>
        AddressText.EndPointOf(PeerListenAddress.Length > 0 ? PeerListenAddress : PeerAddress);
    /// <summary>The endpoint that the node binds for health checks and metrics.</summary>
    public IPEndPoint HttpEndPoint => AddressText.EndPointOf(HttpAddress);

    /// <summary>The name of the setting that determines where the node listens for clients.</summary>
    internal string ClientListenSetting =>
        ClientListenAddress.Length > 0 ? nameof(ClientListenAddress) : nameof(ClientAddress);
    internal string PeerListenSetting => PeerListenAddress.Length > 0 ? nameof(PeerListenAddress) : nameof(PeerAddress);

    /// <summary>Converts these settings to the options of the node runtime, without validating them.</summary>
    internal NodeOptions ToNodeOptions() =>
        NodeOptionsMapping.From(this, new Raft.NodeId(_nodeId.GetValueOrDefault()));

    internal IEnumerable<IPEndPoint> EtcdEndPoints =>
        EtcdPortList.Parse(EtcdPorts)!.Ports.Select(port => new IPEndPoint(ClientEndPoint.Address, port));

    private int ThreadsFor(int coresEach) =>
        Math.Clamp(UsableCores.OfThisProcess(MemoryMebibytesMax) / coresEach, 1, 64);
}
