using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Network;
using KvStore.Jepsen.Workloads;

namespace KvStore.Jepsen.Runs;

/// <summary>Settings of one run.</summary>
internal sealed record RunOptions
{
    public required WorkloadKind Workload { get; init; }
    public required IReadOnlyList<INemesis> Nemeses { get; init; }
    public TimeSpan Time { get; init; } = TimeSpan.FromSeconds(60);
    public int Nodes { get; init; } = 3;
    public int Clients { get; init; } = 9;
    public int Seed { get; init; } = 1;
    /// <summary>The output directory of the run, which must not exist yet.</summary>
    public required string Directory { get; init; }
    /// <summary>The arguments of the <c>run</c> command, which the report repeats.</summary>
    public IReadOnlyList<string> Arguments { get; init; } = [];
    public required string Server { get; init; }
    /// <inheritdoc cref="Processes.ClusterOptions.Kvctl"/>
    public string? Kvctl { get; init; }
    /// <summary>The name of a planted bug to enable in the nodes, or null.</summary>
    public string? Plant { get; init; }
    /// <summary>Whether clients send their requests to nodes that must forward them.</summary>
    public bool CallsFollowers { get; init; }
    /// <summary>Further settings of the nodes, by name.</summary>
    public IReadOnlyDictionary<string, string> Settings { get; init; } = new Dictionary<string, string>();
    /// <summary>The number of CPUs for which the nodes start their threads, or null for the machine's own.</summary>
    public int? Processors { get; init; }

    /// <summary>
    /// The region layout, or null for no regions. If a nemesis needs regions, the default layout is used.
    /// </summary>
    public RegionLayout? Regions
    {
        get => field ?? (Nemeses.Any(n => n.NeedsRegions) ? RegionLayout.Usual : null);
        init;
    }

    public string NemesisNames => Nemeses.Count == 0 ? "none" : string.Join(",", Nemeses.Select(n => n.Name));
}
