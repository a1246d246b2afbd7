using System.Collections.Frozen;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// The parts of the cluster map that routing needs. Immutable, except for the state of each <see cref="GroupRoute"/>.
/// </summary>
internal sealed class Topology
{
    public static readonly Topology Empty = new("", 0, FrozenDictionary<ulong, string>.Empty, []);

    private readonly FrozenDictionary<string, RangeRoute[]> _keyspaces;

    /// <param name="clusterId">The cluster id in hexadecimal.</param>
    /// <param name="revision">The revision of the cluster map.</param>
    /// <param name="nodes">The client addresses by node id.</param>
    /// <param name="ranges">The ranges, in any order.</param>
    public Topology(string clusterId, ulong revision, FrozenDictionary<ulong, string> nodes,
        IEnumerable<RangeRoute> ranges)
    {
        ClusterId = clusterId;
        Revision = revision;
        Nodes = nodes;
        _keyspaces = ranges.GroupBy(r => r.Keyspace).ToFrozenDictionary(g => g.Key, Sorted, StringComparer.Ordinal);
    }

    public string ClusterId { get; }

    public ulong Revision { get; }

    /// <summary>
    /// Whether a range has been updated from a node's error response since the cluster map was fetched.
    /// </summary>
    public bool IsPatched { get; private init; }

    public FrozenDictionary<ulong, string> Nodes { get; }

    public IEnumerable<RangeRoute> Ranges => _keyspaces.Values.SelectMany(r => r);

    public bool HasKeyspace(string keyspace) => _keyspaces.ContainsKey(keyspace);

    /// <summary>Returns the ranges of a keyspace in key order, or an empty span if the keyspace is unknown.</summary>
    public ReadOnlySpan<RangeRoute> RangesOf(string keyspace) => _keyspaces.GetValueOrDefault(keyspace);

    public RangeRoute? Find(string keyspace, ReadOnlySpan<byte> key)
    {
        if (!_keyspaces.TryGetValue(keyspace, out var ranges)) return null;
        int low = 0, high = ranges.Length - 1;
        while (low < high)
        {
            var middle = (low + high + 1) / 2;
            if (ranges[middle].Start.Span.SequenceCompareTo(key) <= 0) low = middle;
            else high = middle - 1;
        }
        return ranges[low].Holds(key) ? ranges[low] : null;
    }

    /// <summary>
    /// Returns a topology in which the given range replaces the ranges that it overlaps, unless one of them is newer.
    /// The next cluster map fills any resulting gap.
    /// </summary>
    public Topology With(RangeRoute range)
    {
        // Ignore the range if it belongs to another keyspace with the same name, because one of the two was dropped and
        // their epochs are not comparable. Only a full cluster map can replace a keyspace.
        if (RangesOf(range.Keyspace) is [var first, ..] && first.KeyspaceId != range.KeyspaceId) return this;
        var others = new List<RangeRoute>();
        foreach (var known in Ranges)
        {
            if (known.Keyspace != range.Keyspace || !known.Overlaps(range)) others.Add(known);
            else if (known.Epoch > range.Epoch || (known.RangeId == range.RangeId && known.Epoch == range.Epoch))
                return this;
        }
        others.Add(range);
        return new Topology(ClusterId, Revision, Nodes, others) { IsPatched = true };
    }

    private static RangeRoute[] Sorted(IEnumerable<RangeRoute> ranges)
    {
        var sorted = ranges.ToArray();
        Array.Sort(sorted, (a, b) => a.Start.Span.SequenceCompareTo(b.Start.Span));
        return sorted;
    }
}
