using KvStore.Raft;
using KvStore.StateMachine.Indexes;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Placement;

/// <summary>An interval of a per-tenant index, and the group that has all records of its tenants.</summary>
internal readonly record struct IndexPiece(KeyBounds Entries, GroupId Home)
{
    /// <summary>
    /// Returns the pieces in key order. The entries of a tenant whose records span groups are in no piece. Apply
    /// creates the ranges of an index from the result, so it must never change.
    /// </summary>
    /// <param name="map">The cluster map.</param>
    /// <param name="index">A per-tenant index.</param>
    public static List<IndexPiece> AllOf(ClusterMap map, IndexSchema index)
    {
        var spans = new List<(KeyBounds Keys, GroupId Group)>();
        foreach (var range in map.Ranges)
        {
            if (range.Keyspace.Value != index.Definition.KeyspaceId || !range.Keys.Overlaps(index.Records)) continue;
            if (spans is [.., var last] && last.Group == range.Group)
                spans[^1] = (last.Keys with { End = range.End }, range.Group);
            else spans.Add((range.Keys, range.Group));
        }
        return
        [
            .. spans.Select(span => new IndexPiece(index.Tenants!.EntriesWithin(span.Keys), span.Group))
                .Where(piece => !piece.Entries.IsEmpty),
        ];
    }
}
