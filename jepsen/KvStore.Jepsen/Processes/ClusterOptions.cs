using KvStore.Jepsen.Disks;
using KvStore.Jepsen.Network;

namespace KvStore.Jepsen.Processes;

/// <summary>How a cluster of processes is set up.</summary>
internal sealed record ClusterOptions
{
    public required string Server { get; init; }

    /// <summary>Everything of the cluster lies below it: configurations, logs, data.</summary>
    public required string Directory { get; init; }

    /// <summary>The kvctl that makes its certificates; null: it has none. It begins without TLS either way.</summary>
    public string? Kvctl { get; init; }

    public int Nodes { get; init; } = 3;

    /// <summary>Copies of each group.</summary>
    public int ReplicasPerGroup { get; init; } = 5;

    /// <summary>Whether the cluster adds groups and moves ranges by itself, in addition to any nemesis.</summary>
    public bool Balances { get; init; }

    /// <summary>What the nodes' data lies on.</summary>
    public DiskKind Disk { get; init; }

    /// <summary>What is between the nodes, and between clients and nodes.</summary>
    public Wiring Wiring { get; init; }

    /// <summary>Null if the nodes have no regions. The delay between regions requires proxies.</summary>
    public RegionLayout? Regions { get; init; }

    /// <summary>
    /// Clock settings of each node at its first start, by its number from 0; null: the machine's clock.
    /// </summary>
    public Func<int, NodeClock>? Clock { get; init; }

    /// <summary>Environment variables of the nodes.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();
}

/// <summary>How connections to the nodes are made.</summary>
internal enum Wiring
{
    Direct,
    /// <summary>Through a proxy of this program for every direction.</summary>
    Proxies,
    /// <summary>Each node in a network namespace of its own.</summary>
    Packets,
}
