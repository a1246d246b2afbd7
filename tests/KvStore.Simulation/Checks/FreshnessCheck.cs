using KvStore.Node;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Detects stale reads as they happen, before the linearizability check runs at the end. A linearizable read must
/// report at least the highest revision that was acknowledged before the read began. A bounded-staleness read may miss
/// only the revisions that were acknowledged within its maximum staleness.
/// </summary>
internal sealed class FreshnessCheck(VirtualClock clock, Findings findings)
{
    public const string Name = "freshness";

    /// <summary>
    /// The factor that widens a staleness bound, because a node measures the bound with its own drifting clock.
    /// </summary>
    private const double ClockError = 1.06;

    private readonly SortedDictionary<RangeId, List<(long Time, ulong Revision)>> _ranges = [];
    private readonly Dictionary<string, List<(long Time, ulong Revision)>> _units = [];

    /// <summary>
    /// Whether revisions are also compared per colocation unit, which is the set of keys with the same prefix up to the
    /// first slash. A unit's revisions keep increasing when its keys move to another range.
    /// </summary>
    public bool FollowsKeys { get; init; }

    /// <summary>False if clocks exceed their drift bound, because they then bound no staleness.</summary>
    public bool TrustsLeases { get; set; } = true;

    public void Acknowledged(RangeId range, Revision revision, string key = "")
    {
        Add(_ranges, range, revision);
        if (FollowsKeys) Add(_units, UnitOf(key), revision);
    }

    /// <summary>Returns the lowest revision that a read may report. Call this before the read is sent.</summary>
    public Revision Expect(RangeId range, ReadConsistency consistency, TimeSpan maxStaleness, string key = "")
    {
        var ofRange = Expect(_ranges.GetValueOrDefault(range), consistency, maxStaleness);
        if (!FollowsKeys) return ofRange;
        var ofUnit = Expect(_units.GetValueOrDefault(UnitOf(key)), consistency, maxStaleness);
        return ofUnit > ofRange ? ofUnit : ofRange;
    }

    private static string UnitOf(string key) => key.IndexOf('/') is >= 0 and var slash ? key[..(slash + 1)] : key;

    private void Add<T>(IDictionary<T, List<(long Time, ulong Revision)>> lists, T scope, Revision revision)
    {
        if (!lists.TryGetValue(scope, out var list)) lists.Add(scope, list = []);
        if (list.Count == 0 || revision.Value > list[^1].Revision) list.Add((clock.Now.Nanoseconds, revision.Value));
    }

    private Revision Expect(List<(long Time, ulong Revision)>? list, ReadConsistency consistency, TimeSpan maxStaleness)
    {
        if (consistency == ReadConsistency.Stale || list is null) return default;
        if (!TrustsLeases && consistency == ReadConsistency.Bounded) return default;
        if (consistency != ReadConsistency.Bounded) return new Revision(list[^1].Revision);
        var since = clock.Now.Nanoseconds - (long)(maxStaleness.Ticks * 100 * ClockError);
        for (var i = list.Count - 1; i >= 0; i--)
            if (list[i].Time < since) return new Revision(list[i].Revision);
        return default;
    }

    public void Answered(RangeId range, Revision expected, Revision found, ReadConsistency consistency, NodeId node,
        string key)
    {
        if (found.Value >= expected.Value) return;
        findings.Report(Name,
            $"a {consistency} read of \"{key}\" at node {node} saw range {range} at revision {found.Value}, though "
            + $"{expected.Value} had been acknowledged before it was called");
    }
}
