namespace KvStore.Node.Health;

/// <summary>
/// Decides whether a node is much slower than its peers (docs/internals/balancing.md). It is a pure function.
/// </summary>
internal static class HealthJudge
{
    /// <summary>The values below which a node does not become sick, however fast its peers are.</summary>
    public static readonly TimeSpan
        SyncMin = TimeSpan.FromMilliseconds(50),
        SchedulingDelayMin = TimeSpan.FromMilliseconds(20),
        RoundTripMin = TimeSpan.FromMilliseconds(100);

    /// <summary>How many times slower than its peers a sick node is.</summary>
    public const int Ratio = 4;

    /// <summary>
    /// A process that is stopped for this fraction of the time is starved even below <see cref="SchedulingDelayMin"/>,
    /// which short pauses never reach.
    /// </summary>
    private const double StoppedMin = 0.5;

    /// <summary>
    /// A process that uses this fraction of its cores causes its own delays, which would follow its leaderships
    /// unless the peers have far more cores.
    /// </summary>
    private const double BusyCpu = 0.25;

    /// <param name="own">The node's measures.</param>
    /// <param name="peers">The responsive peers.</param>
    /// <param name="current">The node's ailment so far, which lasts down to half of the thresholds.</param>
    public static Ailment Judge(NodeMeasures own, IReadOnlyList<PeerHealth> peers, Ailment current)
    {
        var isBusy = own.Cpu >= BusyCpu;
        var hasFewCores = 2 * peers.Count(peer => peer.Measures.Cores >= Ratio * own.Cores) > peers.Count;
        var isMostlyStopped = own.Stopped >= (current == Ailment.Starved ? StoppedMin / 2 : StoppedMin);
        var delayMin = isMostlyStopped ? TimeSpan.Zero : SchedulingDelayMin;
        if ((!isBusy || hasFewCores) && Has(Ailment.Starved, measures => measures.SchedulingDelay, delayMin))
            return Ailment.Starved;

        // A thread that waits for the CPU also measures long syncs and round trips.
        var explained = own.SchedulingDelay * Ratio;
        if (own.Sync > explained && Has(Ailment.SlowDisk, measures => measures.Sync, SyncMin)) return Ailment.SlowDisk;
        return !isBusy && own.RoundTrip > explained
            && Has(Ailment.SlowLinks, measures => measures.RoundTrip, RoundTripMin) ? Ailment.SlowLinks : Ailment.None;

        bool Has(Ailment ailment, Func<NodeMeasures, TimeSpan?> measure, TimeSpan min)
        {
            var value = measure(own);
            var known = peers.Where(peer => measure(peer.Measures) is not null).ToList();
            if (ailment == current)
                return value >= min / 2 && 2 * known.Count(peer => measure(peer.Measures) * 2 >= value) <= known.Count;
            // Sick peers count against the majority, so that only a minority of the nodes becomes sick.
            return value >= min && known.Count
                < 2 * known.Count(peer => peer.Ailment == Ailment.None && measure(peer.Measures) * Ratio <= value);
        }
    }
}
