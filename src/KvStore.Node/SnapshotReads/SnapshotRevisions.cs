using KvStore.StateMachine;
using KvStore.Storage.Engine;

namespace KvStore.Node.SnapshotReads;

/// <summary>
/// The revisions of a snapshot by key. It names no range, so it stays valid when ranges split or move, because their
/// successors continue their revisions. Only the keys within the snapshot's scope show one state.
/// </summary>
internal sealed class SnapshotRevisions
{
    private readonly List<SnapshotPart> _parts;

    /// <param name="starts">The first key and the revision of each part, ordered by keyspace and key. The first and
    /// the last part of a keyspace are extended to its ends.</param>
    public SnapshotRevisions(IReadOnlyList<(KeyspaceId Keyspace, ReadOnlyMemory<byte> Start, Revision Revision)> starts)
    {
        _parts = new(starts.Count);
        for (var i = 0; i < starts.Count; i++)
        {
            var (keyspace, start, revision) = starts[i];
            var isFirst = i == 0 || starts[i - 1].Keyspace != keyspace;
            var isLast = i == starts.Count - 1 || starts[i + 1].Keyspace != keyspace;
            var keys = new KeyBounds(isFirst ? default : start, isLast ? default : starts[i + 1].Start);
            _parts.Add(new SnapshotPart(keyspace, keys, revision));
        }
    }

    public IReadOnlyList<SnapshotPart> Parts => _parts;

    /// <param name="ranges">The ranges in the order of the map.</param>
    public static SnapshotRevisions Of(IEnumerable<RangeRevision> ranges) => new(
    [
        .. ranges.OrderBy(each => each.Range.Keyspace.Value)
            .Select(each => (each.Range.Keyspace, each.Range.Start, each.Revision)),
    ]);

    /// <exception cref="NodeException">The snapshot lacks the keyspace.</exception>
    public SnapshotPart PartAt(KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        foreach (var part in _parts)
            if (part.Keyspace == keyspace && part.Keys.Contains(key)) return part;
        throw Replaced();
    }

    /// <summary>Returns the part in which a scan of an interval begins.</summary>
    /// <exception cref="NodeException">The snapshot lacks the keyspace.</exception>
    public SnapshotPart FirstPartOf(KeyspaceId keyspace, KeyBounds keys, ScanOrder order)
    {
        if (order == ScanOrder.Ascending) return PartAt(keyspace, keys.Start.Span);

        foreach (var part in _parts)
            if (part.Keyspace == keyspace && KeyBounds.Reaches(part.Keys.End.Span, keys.End.Span)) return part;
        throw Replaced();
    }

    private static NodeException Replaced() => new(NodeErrorCode.Compacted,
        "the snapshot belongs to a keyspace or an index that has been replaced; start the read again");
}

/// <summary>Keys that lay in one range when a snapshot was taken, and the revision of that range.</summary>
internal readonly record struct SnapshotPart(KeyspaceId Keyspace, KeyBounds Keys, Revision Revision);
