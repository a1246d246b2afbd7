using System.Net;
using KvStore.Node;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Configuration;

/// <summary>
/// All settings of a node process: a property with a <see cref="SettingAttribute"/> is read, checked and described by
/// that alone. Addresses are "host:port"; sizes are in the unit that the name ends with.
/// </summary>
public sealed record KvStoreServerOptions
{
    private readonly ulong? _nodeId;

    /// <summary>0: the id that the cluster gives to a node that joins.</summary>
    [Setting("this node, a whole number from 1. One that joins gets its id from the cluster and keeps it",
        DefaultText = "1, or that of the data directory")]
    public ulong NodeId
    {
        get => _nodeId ?? (Join.Length > 0 ? 0UL : 1UL);
        init => _nodeId = value > 0 ? value : null;
    }

    [Setting("everything that the node keeps; one process at a time. `~/` is the home directory")]
    public string DataDirectory { get; init; } = "kvstore-data";

    /// <summary>gRPC (HTTP/2) for clients.</summary>
    [Setting("where clients dial this node (gRPC)")]
    public string ClientAddress { get; init; } = "127.0.0.1:7101";

    /// <summary>Frames between nodes.</summary>
    [Setting("where other nodes dial this node")]
    public string PeerAddress { get; init; } = "127.0.0.1:7201";

    /// <summary>
    /// Where the node listens for clients when that is not the address they dial, as behind a proxy or in a container.
    /// Empty: <see cref="ClientAddress"/>.
    /// </summary>
    [Setting("where the node listens for clients when they dial another address, as behind a proxy",
        DefaultText = "`ClientAddress`")]
    public string ClientListenAddress { get; init; } = "";

    /// <summary>
    /// Where the node listens for other nodes when that is not the address they dial. Empty: <see cref="PeerAddress"/>.
    /// </summary>
    [Setting("where the node listens for other nodes when they dial another address", DefaultText = "`PeerAddress`")]
    public string PeerListenAddress { get; init; } = "";

    /// <summary>HTTP/1.1: /healthz, /readyz, /metrics.</summary>
    [Setting("`/healthz`, `/readyz`, `/metrics`")]
    public string HttpAddress { get; init; } = "127.0.0.1:7301";

    /// <summary>The same word on every founder; with the founders it names the cluster.</summary>
    [Setting("the same word on every founder; with the founders it names the cluster. Fixed at the first start")]
    public string Token { get; init; } = "kvstore";

    /// <summary>Turns a copy of a cluster's data directories into a separate cluster.</summary>
    [Setting("the id of the cluster that the data directory was copied from. With a new `Token` and `Founders`, it "
        + "turns the copy into a separate cluster")]
    public string SeparateFromCluster { get; init; } = "";

    /// <summary>Every founder of the cluster, the same list on each. Empty: this node alone.</summary>
    public IReadOnlyList<FounderOptions> Founders { get; init; } = [];

    /// <summary>
    /// Nodes of a running cluster, any of which gives this one a place: "http://host:port", commas between several.
    /// Counts only for an empty data directory.
    /// </summary>
    [Setting("any node of a running cluster that this one is to join, such as `http://10.0.0.1:7101`, or several with "
        + "commas between. Founders and token then play no part, and a second start needs it no more")]
    public string Join { get; init; } = "";

    [Setting("where a node that joins stands; the replicas of a group are spread over zones")]
    public string Zone { get; init; } = "";

    /// <summary>A node that takes plain text binds loopback only, unless this is set.</summary>
    [Setting("a node that takes connections without TLS binds loopback only, unless this is true")]
    public bool Insecure { get; init; }

    /// <summary>Whether connections are encrypted and show certificates.</summary>
    [Setting("`off`: connections are plain text. `required`: they have TLS, and clients and nodes show a certificate. "
        + "`optional`: both, while a running cluster changes over")]
    public TlsMode Tls { get; init; }

    /// <summary>Whose certificates are accepted; several authorities while one follows another.</summary>
    [Setting("the authority's certificate, in PEM; several while one follows another")]
    public string TlsAuthorityFile { get; init; } = "";

    /// <summary>The node's certificate, and those between it and the authority.</summary>
    [Setting("this node's certificate, in PEM, and behind it those between it and the authority. Taken up anew when "
        + "its content changes")]
    public string TlsCertificateFile { get; init; } = "";

    [Setting("the certificate's key, in PEM", DefaultText = "`TlsCertificateFile`")]
    public string TlsKeyFile { get; init; } = "";

    [Setting("where the audit log is written. Given, it is written also where `Tls` is not `required`",
        DefaultText = "`audit` in `DataDirectory`")]
    public string AuditDirectory { get; init; } = "";

    [Setting("prefixes, with commas between, whose reads and writes are audited; `*`: all. Changes while the "
        + "node runs")]
    public string AuditPrefixes { get; init; } = "";

    [Setting("the size at which a file of the audit log replaces its predecessor", Max = 1 << 20)]
    public int AuditFileMebibytesMax { get; init; } = 32;

    [Setting("operations that each user may ask of this node in a second; 0: any number. Changes while the node runs",
        Min = 0)]
    public int ShareOperationsPerSecond { get; init; }

    [Setting("bytes of each user's requests and answers on this node in a second; 0: any number. Changes while the "
        + "node runs", Min = 0)]
    public int ShareBytesPerSecond { get; init; }

    [Setting("users with other shares, such as `batch=500/1MiB,web=0/0`. Changes while the node runs")]
    public string SharesOfUsers { get; init; } = "";

    [Setting("Raft groups that hold data, beside the one that holds the cluster's map. Fixed at the first start",
        Max = 64)]
    public int DataGroups { get; init; } = 4;

    [Setting("nodes that hold each group. Fixed at the first start", Max = 5)]
    public int ReplicasPerGroup { get; init; } = 3;

    [Setting("a node that nobody has heard of for longer is given up: its replicas are made anew on others, unless a second "
        + "node is silent too", Max = 10_000_000)]
    public int SilentNodeSecondsMax { get; init; } = 1800;

    [Setting("what this node sends in a second to replicas that are copied from it; 0: no limit", Min = 0)]
    public int CopyRateMebibytesMax { get; init; }

    [Setting("the interval at which the node verifies all its stored data; 0: only on request", Min = 0)]
    public int ScrubIntervalSeconds { get; init; } = 43_200;

    [Setting("the most that the verification of stored data reads per second")]
    public int ScrubRateMebibytesMax { get; init; } = 32;

    [Setting("how often a leader is heard of", Max = 60_000)]
    public int HeartbeatMilliseconds { get; init; } = 100;

    [Setting(
        "a leader that died is replaced within about the election timeout, which is drawn anew each time: at least "
        + "this, and two heartbeats", Min = 2, Max = 600_000)]
    public int ElectionTimeoutMinMilliseconds { get; init; } = 500;

    [Setting("and at most this", Min = 3, Max = 1_200_000)]
    public int ElectionTimeoutMaxMilliseconds { get; init; } = 1000;

    [Setting("how much faster one node's clock may run than another's (`5%` is 0.05); shortens the leader lease")]
    public double ClockDriftMaxFraction { get; init; } = 0.05;

    /// <summary>
    /// Whether leaders answer linearizable reads by themselves, relying on clocks, or ask a quorum for every one.
    /// </summary>
    [Setting("leaders answer linearizable reads by themselves, relying on clocks; `false`: each asks a quorum")]
    public bool LeaseReads { get; init; } = true;

    [Setting("threads that run the groups' consensus", Max = 64, DefaultText = "half the cores")]
    public int ReplicaLoops { get; init; } = Math.Max(1, Environment.ProcessorCount / 2);

    [Setting("threads that apply what was committed", Max = 64)]
    public int ApplyWorkers { get; init; } = 1;

    [Setting("largest value", Max = 3 << 20)]
    public int ValueBytesMax { get; init; } = 1 << 20;

    [Setting("a group is checkpointed after so much log", Max = 65_536)]
    public int CheckpointLogMebibytes { get; init; } = 64;

    [Setting("the log takes no more; with less than 512MiB checkpoints come more often", Max = 1 << 20)]
    public int WalTargetMebibytes { get; init; } = 1536;

    [Setting("size of one file of the log", Max = 1024)]
    public int WalSegmentMebibytes { get; init; } = 64;

    [Setting(
        "writes are refused (`RESOURCE_EXHAUSTED`) while one of the nodes that vote on them has less free disk; reads "
        + "go on", Max = 1 << 20)]
    public int DiskReserveMebibytes { get; init; } = 256;

    /// <summary>Memory for records over all groups of the node; the rest stays on disk.</summary>
    [Setting(
        "records in memory over all groups, taken as they are written, at least 8MiB a group; the rest stays on disk",
        Min = 16, Max = 1 << 20)]
    public int RecordMemoryMebibytes { get; init; } = 256;

    [Setting("waiting proposals a group, then `RESOURCE_EXHAUSTED` at once", Max = 65_536)]
    public int QueueMebibytesMax { get; init; } = 64;

    [Setting("an idle client session ends after this", Min = 10, Max = 86_400)]
    public int SessionTimeToLiveSeconds { get; init; } = 600;

    /// <summary>
    /// What each group keeps of client sessions and their results; beyond it whole sessions end, the longest unused
    /// first.
    /// </summary>
    [Setting(
        "client sessions and their results a group; beyond it whole sessions end, the longest unused first "
        + "(`SESSION_EXPIRED`)", Max = 65_536)]
    public int SessionMebibytesMax { get; init; } = 64;

    /// <summary>
    /// What each group keeps of leases and their keys; beyond it grants and puts with a lease are refused.
    /// </summary>
    [Setting(
        "leases and the names of their keys a group; beyond it grants and puts with a lease are `RESOURCE_EXHAUSTED`. "
        + "A group follows the node that took its newest grant", Max = 65_536)]
    public int LeaseMebibytesMax { get; init; } = 256;

    /// <summary>
    /// How long superseded values can still be read and watched from; less when <see cref="HistoryRevisionsKept"/> says
    /// so.
    /// </summary>
    [Setting("superseded values can be read and watched from for so long", Max = 31_536_000)]
    public int HistorySecondsKept { get; init; } = 3600;

    /// <summary>How many revisions of a range can be gone back at most, whatever their age.</summary>
    [Setting("and at most so many revisions of a range back", Min = 100, Max = 1_000_000_000)]
    public int HistoryRevisionsKept { get; init; } = 1_000_000;

    /// <summary>How much history of a range waits for a running backup that has not saved it.</summary>
    [Setting("history of a range that is kept beyond that until `kvctl backup run` has saved it; with more, the backup "
        + "gets a gap", Max = 1_048_576)]
    public int BackupHistoryMebibytesMax { get; init; } = 1024;

    [Setting("how long a stopping node hands over leadership and finishes what is in flight", Max = 600)]
    public int ShutdownSecondsMax { get; init; } = 10;

    internal const string TextLog = "text", JsonLog = "json";

    [Setting("where metrics are sent by OpenTelemetry's protocol, HTTP/protobuf, such as `http://127.0.0.1:4318`; "
        + "empty: nowhere", DefaultText = "")]
    public string OtlpEndpoint { get; init; } = "";

    [Setting("HTTP headers for `OtlpEndpoint`, as `NAME=VALUE,NAME=VALUE` with URL-encoded values; if empty, "
        + "`OTEL_EXPORTER_OTLP_HEADERS` applies", DefaultText = "")]
    public string OtlpHeaders { get; init; } = "";

    [Setting("`text` or `json`: one line a message in either")]
    public string LogFormat { get; init; } = TextLog;

    /// <summary>From which level on messages are written, and another level for some of their categories.</summary>
    [Setting(
        "from which level on messages are written (`debug`, `info`, `warn`, `fail`, `crit`), then exceptions by "
        + "category, such as `info,KvStore.Node=debug`. Changes while the node runs")]
    public string LogLevels { get; init; } = "info";

    [Setting("calls that take longer are written to the log, with where their time went; 0: none. Changes while the "
        + "node runs", Min = 0, Max = 3_600_000)]
    public int SlowCallMilliseconds { get; init; } = 1000;

    /// <summary>
    /// For fault tests: how much faster than the machine's the node's clock runs, in parts per million; negative:
    /// slower.
    /// </summary>
    [Setting("for fault tests: how much faster than the machine's the node's clock runs; negative: slower",
        Min = -500_000, Max = 500_000)]
    public int TestClockRatePartsPerMillion { get; init; }

    /// <summary>
    /// For fault tests: after so long the clock runs as much slower as it ran faster before, and so on. 0: the rate
    /// never changes.
    /// </summary>
    [Setting("for fault tests: after so long the clock runs as much slower as it ran faster before, and so on", Min = 0,
        Max = 3_600_000)]
    public int TestClockStrobeMilliseconds { get; init; }

    /// <summary>For fault tests: how far the node's clock is ahead of the machine's at any time.</summary>
    [Setting("for fault tests: how far the node's clock is ahead of the machine's", Min = 0, Max = 1_000_000_000)]
    public int TestClockAheadSeconds { get; init; }

    /// <summary>
    /// What the one who wrote the settings should hear of, though the node starts; it goes to the log.
    /// </summary>
    internal IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>The name of a setting that is not validated, so that a test can use an out-of-range value.</summary>
    internal string? UncheckedSetting { get; init; }

    /// <summary>The port that clients dial.</summary>
    internal int ClientPort =>
        int.Parse(ClientAddress.AsSpan(ClientAddress.LastIndexOf(':') + 1),
            System.Globalization.CultureInfo.InvariantCulture);

    /// <summary>Where the node listens for clients.</summary>
    public IPEndPoint ClientEndPoint => Parse(ClientListenAddress.Length > 0 ? ClientListenAddress : ClientAddress);
    /// <summary>Where the node listens for other nodes.</summary>
    public IPEndPoint PeerEndPoint => Parse(PeerListenAddress.Length > 0 ? PeerListenAddress : PeerAddress);
    public IPEndPoint HttpEndPoint => Parse(HttpAddress);

    /// <summary>The setting that decides where the node listens for clients.</summary>
    internal string ClientListenSetting =>
        ClientListenAddress.Length > 0 ? nameof(ClientListenAddress) : nameof(ClientAddress);
    internal string PeerListenSetting => PeerListenAddress.Length > 0 ? nameof(PeerListenAddress) : nameof(PeerAddress);

    /// <summary>What KvStore.Node is told.</summary>
    public NodeOptions ToNodeOptions() => new()
    {
        Id = new Raft.NodeId(Founders.Count > 0 ? NodeId : _nodeId.GetValueOrDefault()),
        DataDirectory = DataDirectory,
        Token = Token,
        SeparateFromCluster = SeparateFromCluster,
        Founders = Founders.Count == 0
            ? [new Founder(new Raft.NodeId(_nodeId.GetValueOrDefault()), ClientAddress, PeerAddress)]
            : [.. Founders.Select(f => new Founder(new Raft.NodeId(f.NodeId), f.ClientAddress, f.PeerAddress, f.Zone))],
        DataGroups = DataGroups,
        ReplicasPerGroup = ReplicasPerGroup,
        ReplaceSilentAfter = TimeSpan.FromSeconds(SilentNodeSecondsMax),
        CopyBytesPerSecondMax = (long)CopyRateMebibytesMax << 20,
        Scrub = new(TimeSpan.FromSeconds(ScrubIntervalSeconds), (long)ScrubRateMebibytesMax << 20),
        ReplicaLoops = ReplicaLoops,
        ApplyWorkers = ApplyWorkers,
        HeartbeatInterval = TimeSpan.FromMilliseconds(HeartbeatMilliseconds),
        ElectionTimeoutMin = TimeSpan.FromMilliseconds(ElectionTimeoutMinMilliseconds),
        ElectionTimeoutMax = TimeSpan.FromMilliseconds(ElectionTimeoutMaxMilliseconds),
        ClockDriftMax = ClockDriftMaxFraction,
        LeaseReads = LeaseReads,
        CheckpointLogBytes = (long)CheckpointLogMebibytes << 20,
        WalTargetBytes = (long)WalTargetMebibytes << 20,
        WalSegmentBytes = WalSegmentMebibytes << 20,
        DiskReserveBytes = (long)DiskReserveMebibytes << 20,
        QueueBytesMax = (long)QueueMebibytesMax << 20,
        SessionTimeToLive = TimeSpan.FromSeconds(SessionTimeToLiveSeconds),
        SessionBytesMax = (long)SessionMebibytesMax << 20,
        HistoryKept = TimeSpan.FromSeconds(HistorySecondsKept),
        HistoryRevisionsKept = (ulong)HistoryRevisionsKept,
        BackupHistoryBytesMax = (long)BackupHistoryMebibytesMax << 20,
    };

    /// <summary>A node that is dialled by a name listens on all addresses: the name's may change.</summary>
    private static IPEndPoint Parse(string address)
    {
        var colon = address.LastIndexOf(':');
        var host = address[..colon];
        var ip = host is "localhost" ? IPAddress.Loopback : IPAddress.TryParse(host, out var known) ? known
            : IPAddress.Any;
        return new IPEndPoint(ip,
            int.Parse(address[(colon + 1)..], System.Globalization.CultureInfo.InvariantCulture));
    }
}

/// <summary>One founding node as every founder's configuration names it.</summary>
public sealed record FounderOptions
{
    [Setting("a founder's id; N counts from 0. No founders: this node alone", DefaultText = "")]
    public ulong NodeId { get; init; }

    [Setting("its `ClientAddress`")]
    public string ClientAddress { get; init; } = "";

    [Setting("its `PeerAddress`")]
    public string PeerAddress { get; init; } = "";

    [Setting("where it stands; the replicas of a group are spread over zones")]
    public string Zone { get; init; } = "";
}
