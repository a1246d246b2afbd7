using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Assigns ranges to data groups by consistent hashing with bounded loads. The bound applies to each group's total, and
/// if possible also within each keyspace. A range stays in its current group as long as the bound allows, so that
/// adding or removing groups moves few ranges. The result is stored in the cluster map, which is authoritative.
/// </summary>
internal static class RangePlacement
{
    /// <summary>
    /// Returns the maximum number of ranges per group, when <paramref name="ranges"/> are divided among
    /// <paramref name="groups"/>. This is the average rounded up, or 125% of the average rounded down if that is
    /// greater.
    /// </summary>
    public static int LoadMax(int ranges, int groups) =>
        Math.Max((ranges + groups - 1) / groups, ranges * 5 / (groups * 4));

    /// <param name="current">The current group of each range, which may be empty. Ranges whose group is not in
    /// <paramref name="groups"/> are reassigned.</param>
    /// <param name="added">The new groups. They take over the ranges that the hash ring assigns to them.</param>
    /// <returns>A group for each range, in order of range id.</returns>
    public static IReadOnlyDictionary<RangeId, GroupId> Place(
        IReadOnlyList<(RangeId Range, KeyspaceId Keyspace)> ranges, IReadOnlyList<GroupId> groups,
        IReadOnlyDictionary<RangeId, GroupId> current, IReadOnlyList<GroupId> added)
    {
        if (groups.Count == 0) throw new ArgumentException("there is no group to place ranges on", nameof(groups));
        var ring = new HashRing(groups.Select(g => g.Value));
        var load = new Load(ranges, groups);
        var placed = new SortedDictionary<RangeId, GroupId>();
        var open = new List<(RangeId Range, KeyspaceId Keyspace)>();
        foreach (var range in ranges.OrderBy(r => r.Range))
        {
            var stays = current.TryGetValue(range.Range, out var home) && groups.Contains(home)
                && load.HasRoom(home, range.Keyspace);
            if (stays && added.Count > 0)
            {
                var first = new GroupId(ring.Preference(range.Range.Value)[0]);
                stays = !added.Contains(first) || first == home;
            }
            if (!stays)
            {
                open.Add(range);
                continue;
            }
            load.Take(home, range.Keyspace);
            placed.Add(range.Range, home);
        }
        foreach (var (range, keyspace) in open)
        {
            var preference = ring.Preference(range.Value).Select(g => new GroupId(g)).ToList();
            var group = preference.Cast<GroupId?>().FirstOrDefault(g => load.HasRoom(g!.Value, keyspace))
                ?? preference.First(g => load.HasRoom(g));
            load.Take(group, keyspace);
            placed.Add(range, group);
        }
        return placed;
    }

    private sealed class Load(IReadOnlyList<(RangeId Range, KeyspaceId Keyspace)> ranges, IReadOnlyList<GroupId> groups)
    {
        private readonly int _max = LoadMax(ranges.Count, groups.Count);
        private readonly Dictionary<KeyspaceId, int> _maxOfKeyspace =
            ranges.GroupBy(r => r.Keyspace).ToDictionary(k => k.Key, k => LoadMax(k.Count(), groups.Count));
        private readonly Dictionary<GroupId, int> _taken = groups.ToDictionary(g => g, _ => 0);
        private readonly Dictionary<(GroupId, KeyspaceId), int> _takenOfKeyspace = [];

        public bool HasRoom(GroupId group) => _taken[group] < _max;

        public bool HasRoom(GroupId group, KeyspaceId keyspace) =>
            HasRoom(group) && _takenOfKeyspace.GetValueOrDefault((group, keyspace)) < _maxOfKeyspace[keyspace];

        public void Take(GroupId group, KeyspaceId keyspace)
        {
            _taken[group]++;
            _takenOfKeyspace[(group, keyspace)] = _takenOfKeyspace.GetValueOrDefault((group, keyspace)) + 1;
        }
    }
}
