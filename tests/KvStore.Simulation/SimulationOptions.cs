namespace KvStore.Simulation;

/// <summary>The settings of a run that its seed does not determine.</summary>
public sealed record SimulationOptions
{
    /// <summary>Simulated time under faults, before the cluster is healed.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromSeconds(150);

    /// <summary>Comma-separated names of workloads, or null to let the seed select them.</summary>
    public string? Workload { get; init; }

    /// <summary>
    /// The numbers of the planned faults to omit. Shrinking a failed run to its necessary faults prints these numbers.
    /// </summary>
    public IReadOnlySet<int> WithoutFaults { get; init; } = new HashSet<int>();

    /// <summary>The names of the only kinds of faults to plan. If it is empty, the seed selects the kinds.</summary>
    public IReadOnlyList<string> OnlyFaults { get; init; } = [];

    /// <summary>The number of clients, or null to let the seed select it.</summary>
    public int? Clients { get; init; }

    /// <summary>
    /// Whether all nodes have the address of the same machine, in which case one node initially leads all groups
    /// (docs/internals/decisions/first-leaders.md).
    /// </summary>
    public bool OnOneMachine { get; init; }

    /// <summary>Whether every seed has more nodes than replicas per group, so that replicas move.</summary>
    public bool HasSpareNodes { get; init; }

    /// <summary>Ranges are split, moved and merged at random, and each client has a map of its own.</summary>
    public bool MovesRanges { get; init; }

    /// <summary>
    /// Whether the nodes and clients are spread over three regions. Faults then also shut down or isolate whole
    /// regions.
    /// </summary>
    public bool HasRegions { get; init; }

    /// <summary>
    /// Whether placement policies are changed during the run. This requires <see cref="HasRegions"/> and
    /// <see cref="MovesRanges"/>.
    /// </summary>
    public bool ChangesPolicies { get; init; }

    /// <summary>The nodes have a tiny index budget, so that they compact early and page nearly all keys.</summary>
    public bool PagesIndex { get; init; }

    /// <summary>
    /// Whether the nodes encrypt their files. Most starts of a node then rotate its encryption key, and its files are
    /// re-encrypted.
    /// </summary>
    public bool Encrypts { get; init; }

    /// <summary>Whether each start of a node has other settings (see <see cref="Running.MixedSettings"/>).</summary>
    public bool MixesSettings { get; init; }

    /// <summary>
    /// The cluster starts below the minimum version, which it reaches during crashes. It is upgraded during the faults.
    /// </summary>
    public bool Upgrades { get; init; }

    /// <summary>Whether most client calls go to a node that must forward them over the peer network.</summary>
    public bool Forwards { get; init; }

    /// <summary>Receives the readable trace, unless it is null.</summary>
    public TextWriter? Trace { get; init; }
}
