using KvStore.Jepsen.Disks;
using KvStore.Jepsen.Network;

namespace KvStore.Jepsen.Processes;

/// <summary>The settings of a cluster of node processes.</summary>
internal sealed record ClusterOptions
{
    public required string Server { get; init; }

    /// <summary>The root directory for the cluster's configuration files, logs and data.</summary>
    public required string Directory { get; init; }

    /// <summary>
    /// The path of the kvctl that creates the certificates, or null for no certificates. Such a cluster starts
    /// without TLS, unless <see cref="RequiresTls"/> is set.
    /// </summary>
    public string? Kvctl { get; init; }

    public bool RequiresTls { get; init; }

    /// <summary>The certificates of another site. If they are given, the nodes require TLS from the start.</summary>
    public ClusterCertificates? SharedCertificates { get; init; }

    public int Nodes { get; init; } = 3;

    /// <summary>The replication factor, which is capped at the number of nodes.</summary>
    public int ReplicasPerGroup { get; init; } = 5;

    /// <summary>Whether the cluster adds groups and moves ranges by itself, in addition to any nemesis.</summary>
    public bool Balances { get; init; }

    /// <summary>The kind of storage for the nodes' data.</summary>
    public DiskKind Disk { get; init; }

    /// <summary>The network setup for peer and client connections.</summary>
    public NetworkMode Wiring { get; init; }

    /// <summary>
    /// The region layout, or null if the nodes have no regions. Simulating the delay between regions requires proxies.
    /// </summary>
    public RegionLayout? Regions { get; init; }

    /// <summary>
    /// Maps a zero-based node index to the node's initial clock settings. Null selects the machine's clock.
    /// </summary>
    public Func<int, NodeClock>? Clock { get; init; }

    /// <summary>Whether each node starts with a master key of its own.</summary>
    public bool IsEncrypted { get; init; }

    /// <summary>Environment variables of the nodes.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();
}

/// <summary>How connections to the nodes are made.</summary>
internal enum NetworkMode
{
    Direct,
    /// <summary>Every connection passes through a proxy in this process.</summary>
    Proxies,
    /// <summary>Each node runs in its own network namespace.</summary>
    Packets,
}
