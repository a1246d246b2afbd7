using KvStore.Shared.Versions;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Standby;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Records indexes and the progress of their builds in the cluster map. An index is a hidden keyspace, so
/// <see cref="KeyspaceChanges"/> drops it. Each method returns the id of the index in the result's Number.
/// </summary>
internal static class IndexCatalogChanges
{
    public static MapChange Create(ClusterMap map, CreateIndex command)
    {
        var wanted = command.Definition ?? new IndexDefinition();
        if (IndexRules.Problem(wanted) is { } problem) return MapChange.Refused(problem);
        if (map.Find(new KeyspaceId(wanted.KeyspaceId)) is not { Drop: null } owner)
            return MapChange.Refused(new(RefusalCode.KeyspaceDropped, wanted.KeyspaceId));
        if (owner.IsEtcd || owner.Id == KeyspaceId.System || owner.Id.IsIndex)
            return MapChange.Refused(new(RefusalCode.KeyspaceCannotBeIndexed, owner.Name));
        var isStandby = GroupRole.IsStandby(map.Role);
        var record = new IndexRecord
        {
            Definition = wanted, Recoveries = (uint)map.Recoveries.Count,
            IsInherited = isStandby || command.IsRestored, WasEnforced = command.WasEnforced,
        };
        if (map.FindIndex(owner.Id, wanted.Prefix.Span, wanted.Name) is { } existing)
        {
            if (existing.State == IndexState.Dropping)
                return MapChange.Refused(new(RefusalCode.IndexIsBeingDropped, wanted.Name));
            if (!existing.Definition.Equals(wanted))
                return MapChange.Refused(new(RefusalCode.IndexExists, wanted.Name, wanted.Prefix.Span));
            // Only its source knows whether the index of a standby is enforced.
            record.WasEnforced |= existing.IsEnforced && !(isStandby && command.IsRestored);
            if (existing.Id.Value != command.Replaces)
                return !command.IsRestored ? MapChange.None(existing.Id.Value)
                    : Update(map, existing.Id, stored => stored.WasEnforced = record.WasEnforced);
            record.IsInherited |= existing.RefusesNewValues;
            map = KeyspaceChanges.BeginDrop(map, new KeyspaceDrop { KeyspaceId = command.Replaces }).Map!;
        }
        else if (command.Replaces != 0)
        {
            // A delayed rebuild must not bring back an index that has been dropped.
            return MapChange.Refused(new(RefusalCode.IndexIsBeingDropped, wanted.Name));
        }
        return (LimitRefusal(map, wanted) ?? HandOffRules.NewRangeRefusal(map)) is { } limit
            ? MapChange.Refused(limit) : Add(map, owner, record);
    }

    public static MapChange SetProgress(ClusterMap map, IndexProgress progress)
    {
        var id = new KeyspaceId(progress.IndexId);
        var mayChange = map.FindIndex(id) switch
        {
            { State: IndexState.Building, NeedsRebuild: false } => true,
            // A standby cannot refuse a record that breaks a rule.
            { State: IndexState.Ready } => progress.Phase == IndexPhase.Failed && GroupRole.IsStandby(map.Role)
                && map.Supports(ClusterFeature.StandbyQueries),
            _ => false,
        };
        return mayChange ? Update(map, id, stored => stored.Progress = progress) : MapChange.None(id.Value);
    }

    private static MapChange Update(ClusterMap map, KeyspaceId id, Action<IndexRecord> change)
    {
        var keyspace = map.Find(id)!;
        var changed = keyspace with { Index = keyspace.Index!.Clone() };
        change(changed.Index);
        if (changed.Index.Equals(keyspace.Index)) return MapChange.None(id.Value);
        return MapChange.To(map.Next(keyspaces: KeyspaceChanges.Replace(map, changed)), id.Value);
    }

    private static Refusal? LimitRefusal(ClusterMap map, IndexDefinition wanted)
    {
        var others = map.Indexes.Where(index => index.State != IndexState.Dropping).ToList();
        if (others.Count >= IndexLimits.PerClusterMax)
            return new(RefusalCode.TooManyIndexes, IndexLimits.PerClusterMax);

        // The most indexes cover either the new prefix or a longer one that begins with it.
        var all = others.Select(index => index.Definition).Where(other => other.KeyspaceId == wanted.KeyspaceId)
            .Append(wanted).ToList();
        var full = all.Select(index => index.Prefix).FirstOrDefault(longer => longer.Span.StartsWith(wanted.Prefix.Span)
            && MostOnOneKey(all.Where(index => longer.Span.StartsWith(index.Prefix.Span))) > IndexLimits.PerPrefixMax);
        return full is null ? null : new(RefusalCode.TooManyIndexesOnPrefix, full.Span, IndexLimits.PerPrefixMax);
    }

    /// <summary>
    /// Per-tenant indexes with the same tenants share no record if their subprefixes exclude each other.
    /// </summary>
    private static int MostOnOneKey(IEnumerable<IndexDefinition> indexes) => indexes
        .GroupBy(index => (index.Prefix, index.Fields[0].Segments), index => index.Fields[0].Subprefix)
        .Sum(kinds => kinds.Max(longer => kinds.Count(kind => longer.StartsWith(kind, StringComparison.Ordinal))));

    /// <summary>
    /// Adds the index's keyspace. A per-tenant index gets a range for each of its pieces if the cluster has room for
    /// them. Any other index gets one range, in the group where its records begin.
    /// </summary>
    private static MapChange Add(ClusterMap map, KeyspaceDescriptor owner, IndexRecord record)
    {
        var definition = record.Definition;
        var number = KeyspaceRules.IdAt(map.Revision + 1);
        var id = new KeyspaceId(number.Value | KeyspaceId.IndexBit);
        var keyspace = new KeyspaceDescriptor(id, $"{owner.Name}:{definition.Name}:{number}", Colocation.Anywhere)
        {
            Placement = owner.Placement,
            Index = new IndexRecord(record) { Progress = new IndexProgress { IndexId = id.Value } },
        };
        var schema = new IndexSchema(id, definition);
        var pieces = schema.Tenants is null ? [] : IndexPiece.AllOf(map, schema);
        if (pieces.Count == 0 || map.Ranges.Count + pieces.Count > IndexLimits.RangesForPiecesMax)
            pieces = [new IndexPiece(default, map.Resolve(owner.Id, definition.Prefix.Span)!.Group)];
        var ranges = pieces.Select((piece, i) => new RangeDescriptor(new RangeId(map.LastRange.Value + 1 + (ulong)i),
            KeyspaceChanges.FirstEpoch, piece.Home, id, i == 0 ? default : piece.Entries.Start,
            i == pieces.Count - 1 ? default : pieces[i + 1].Entries.Start)
        {
            Colocation = keyspace.Colocation,
        }).ToList();
        return MapChange.To(map.Next(
            keyspaces: [.. map.Keyspaces, keyspace], ranges: [.. map.Ranges, .. ranges], lastRange: ranges[^1].Id),
            id.Value);
    }
}
