using KvStore.Raft;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Balancing;

/// <summary>
/// Splits and moves the ranges of one per-tenant index until each <see cref="IndexPiece"/> is in the group of its
/// records. The entries of a tenant whose records span groups are balanced like any other keys.
/// </summary>
internal sealed class TenantIndexMoves
{
    private readonly ClusterMap _map;
    private readonly IndexDescriptor _index;
    private readonly List<IndexPiece> _pieces;
    private readonly ILookup<GroupId, RangeLoadSnapshot> _entries, _records;

    public TenantIndexMoves(ClusterSurvey survey, IndexDescriptor index)
    {
        (_map, _index, _pieces) = (survey.Map, index, IndexPiece.AllOf(survey.Map, index.Schema));
        var ranges = survey.Groups.SelectMany(group => group.Ranges).ToList();
        _entries = ranges.Where(range => range.Descriptor.Keyspace == index.Id)
            .ToLookup(range => range.Descriptor.Group);
        _records = ranges.Where(range => HasRecords(range.Descriptor, range.Descriptor.Keys))
            .ToLookup(range => range.Descriptor.Group);
    }

    /// <summary>Why the index cannot follow its records until an operator acts, or null.</summary>
    public string? Blocker => _map.Ranges.Count >= IndexLimits.RangesForPiecesMax
        && Steps.Any(step => step.Part != HandOffPart.Whole)
            ? $"the index '{_index.Definition.Name}' cannot follow its records, because the cluster has "
                + $"{_map.Ranges.Count} ranges; merge ranges or drop an index"
            : null;

    /// <summary>The hand-offs that would each bring entries to their records. One range can offer two.</summary>
    public IEnumerable<PlannedStep> Steps =>
        _entries.SelectMany(ranges => ranges).SelectMany(range => StepsOf(range.Descriptor));

    /// <summary>Whether these keys of a range include entries that may only follow their records.</summary>
    public bool IsTied(RangeDescriptor range, KeyBounds keys) =>
        range.Keyspace == _index.Id && _pieces.Exists(piece => piece.Entries.Overlaps(keys));

    /// <summary>
    /// Estimates the size and load of the entries that would follow a part, in proportion to its records.
    /// </summary>
    /// <param name="part">The part, without other followers.</param>
    /// <param name="keys">Its keys.</param>
    public (double Bytes, double Load) FollowersOf(RangePart part, KeyBounds keys)
    {
        if (!HasRecords(part.Range, keys)) return default;
        var (records, entries) = (_records[part.Range.Group], _entries[part.Range.Group]);
        if (keys.Covers(_index.Schema.Records.Within(part.Range.Keys)))
            part = RangePart.Whole(records.First(range => range.Descriptor.Id == part.Range.Id));
        return (entries.Sum(range => range.Bytes) * part.Bytes / Math.Max(1, records.Sum(range => range.Bytes)),
            entries.Sum(range => range.Load) * part.Load / Math.Max(1, records.Sum(range => range.Load)));
    }

    private bool HasRecords(RangeDescriptor range, KeyBounds keys) =>
        range.Keyspace.Value == _index.Definition.KeyspaceId && keys.Overlaps(_index.Schema.Records);

    private IEnumerable<PlannedStep> StepsOf(RangeDescriptor range)
    {
        var pieces = _pieces.FindAll(piece => piece.Entries.Overlaps(range.Keys));
        if (pieces.TrueForAll(piece => piece.Home == range.Group)) yield break;
        var (first, last) = (pieces[0].Home, pieces[^1].Home);
        if (pieces.TrueForAll(piece => piece.Home == first))
        {
            yield return Step(HandOffPart.Whole, default, first);
            yield break;
        }
        var second = pieces.Find(piece => piece.Home != first);
        if (last != range.Group)
            yield return Step(
                HandOffPart.Upper, pieces[pieces.FindLastIndex(piece => piece.Home != last) + 1].Entries.Start, last);
        if (first != range.Group) yield return Step(HandOffPart.Lower, second.Entries.Start, first);
        // A hand-off cannot take the middle of a range, so the upper end travels along and returns later.
        if (first == range.Group && last == range.Group)
            yield return Step(HandOffPart.Upper, second.Entries.Start, second.Home);

        PlannedStep Step(HandOffPart part, ReadOnlyMemory<byte> splitKey, GroupId target) =>
            IndexMoves.Following(_index, range, target) with { Part = part, SplitKey = splitKey };
    }
}
