using KvStore.Raft;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Balancing;

/// <summary>
/// Keeps an index in the group of its records, because a write is then one log command. Once a global index is large,
/// or its records span several groups, its ranges are balanced like any others. A per-tenant index follows piece by
/// piece.
/// </summary>
internal sealed class IndexMoves(ClusterSurvey survey)
{
    /// <summary>The size up to which an index is tied to its records.</summary>
    public const long TiedBytesMax = 1L << 30;

    private readonly List<(IndexDescriptor Index, GroupId Home, List<RangeLoadSnapshot> Ranges)> _tied =
    [
        .. from index in survey.Map.Indexes
           where index.Schema.Tenants is null
           let homes = survey.Map.Ranges.Where(range => range.Keyspace.Value == index.Definition.KeyspaceId
               && range.Keys.Overlaps(index.Schema.Records)).Select(range => range.Group).Distinct().ToList()
           let ranges = survey.Groups.SelectMany(each => each.Ranges)
               .Where(range => range.Descriptor.Keyspace == index.Id).ToList()
           where homes.Count == 1 && ranges.Sum(range => range.Bytes) <= TiedBytesMax
           select (index, homes[0], ranges),
    ];

    private readonly List<TenantIndexMoves> _local =
    [
        .. from index in survey.Map.Indexes
           where index is { Schema.Tenants: not null, State: not IndexState.Dropping }
           select new TenantIndexMoves(survey, index),
    ];

    /// <inheritdoc cref="TenantIndexMoves.Blocker"/>
    public string? Blocker => _local.Select(index => index.Blocker).FirstOrDefault(blocker => blocker is not null);

    public static PlannedStep Following(IndexDescriptor index, RangeDescriptor range, GroupId home) =>
        new(BalanceGoal.Placement, range, home,
            $"range {range.Id} of the index '{index.Definition.Name}' follows its records");

    /// <summary>
    /// Returns a candidate for a move with the size and load of the indexes that would follow it, without which a move
    /// could overshoot and be undone forever. Returns null for a range that may only follow its records.
    /// </summary>
    public RangePart? WithFollowers(RangePart part)
    {
        var keys = new KeyBounds(part.Part == HandOffPart.Upper ? part.SplitKey : part.Range.Start,
            part.Part == HandOffPart.Lower ? part.SplitKey : part.Range.End);
        var alone = part;
        foreach (var index in _local)
        {
            if (index.IsTied(part.Range, keys)) return null;
            var (bytes, load) = index.FollowersOf(alone, keys);
            part = part with { Bytes = part.Bytes + bytes, Load = part.Load + load };
        }
        foreach (var (index, _, ranges) in _tied)
        {
            if (index.Id == part.Range.Keyspace) return null;
            if (index.Definition.KeyspaceId == part.Range.Keyspace.Value && keys.Covers(index.Schema.Records))
                part = part with
                {
                    Bytes = part.Bytes + ranges.Sum(range => range.Bytes),
                    Load = part.Load + ranges.Sum(range => range.Load),
                };
        }
        return part;
    }

    /// <summary>Makes the indexes follow their records.</summary>
    public void Plan(ClusterSurvey pool, BalancePlanBuilder draft)
    {
        var steps = from tied in _tied
                    from range in tied.Ranges
                    where range.Descriptor.Group != tied.Home
                    select Following(tied.Index, range.Descriptor, tied.Home);
        var maySplit = survey.Map.Ranges.Count < IndexLimits.RangesForPiecesMax;
        foreach (var step in steps.Concat(_local.SelectMany(index => index.Steps)))
            if (!draft.IsFull && (maySplit || step.Part == HandOffPart.Whole) && IsFree(step.Range.Group)
                && IsFree(step.Target))
                draft.Add(step);

        bool IsFree(GroupId id) => pool.Groups.Any(group => group.Id == id && draft.IsFree(group));
    }
}
