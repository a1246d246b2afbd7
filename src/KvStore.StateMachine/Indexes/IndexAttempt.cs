using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>
/// The coordinator's state of the parts that an attempt has in indexes. The ordered protocol plans them when all
/// records are locked, and then locks them in order of index and group, which excludes deadlock. The parallel protocol
/// plans them from previews. Not thread-safe.
/// </summary>
internal sealed class IndexAttempt
{
    private readonly SortedList<(KeyspaceId Index, GroupId Group), IndexPart> _parts = [];
    private readonly TransactionAttempt _records;
    private readonly TransactionPlan _plan;
    private readonly ClusterMap _map;
    private TransactionRefusedException? _refusal;

    /// <param name="plan">The transaction.</param>
    /// <param name="records">The attempt, whose parts with indexed records have been run.</param>
    /// <param name="map">The coordinator's cluster map.</param>
    public IndexAttempt(TransactionPlan plan, TransactionAttempt records, ClusterMap map)
    {
        (_plan, _records, _map) = (plan, records, map);
        Plan();
    }

    /// <summary>Whether the map is too old to know one of the indexes, so that the attempt must be given up.</summary>
    public bool LacksIndex { get; private set; }

    /// <summary>
    /// The position of a condition on an index that is false. The records have been run on the wrong branch, so the
    /// attempt must be repeated. Such a condition never becomes true again.
    /// </summary>
    public int? FalseCondition { get; private set; }

    public IList<IndexPart> Parts => _parts.Values;

    public void Prepared(IndexPart part, PartResult result)
    {
        part.Result = result;
        FalseCondition ??= part.FalseCondition;

        // Continue after a violation, because a false condition in a later part takes precedence.
        if (part.Result.EntryCheck is { Refused: { } change, Holder: var holder })
            _refusal ??= EntryChanges.Violation(part.Index.Schema, change, holder.Span, _plan.Transaction.IndexRepair);
        if (part.Result.EntryCheck is { MayHaveLostEntries: true })
            _refusal ??= EntryChanges.NotReady(part.Index.Schema);
    }

    /// <summary>Adds the prepared parts, and a refusal by an index, to the decision about the records.</summary>
    public void AddTo(DecideTransaction command)
    {
        foreach (var part in _parts.Values)
        {
            command.UnixSecond = Math.Max(command.UnixSecond, part.Result!.UnixSecond);
            command.Writes |= part.Writes;
            if (part.Result.Ticket is null) continue;
            command.Participants.Add(new Participant
            {
                Group = part.Group.Value, IndexId = part.Index.Id.Value, Ticket = part.Result.Ticket,
                IsLong = part.IsLong,
            });
        }
        if (command.Status == (uint)CommandStatus.Ok && _refusal is { } refusal)
        {
            (command.Status, command.Succeeded) = ((uint)refusal.Status, false);
            command.Response = UnsafeByteOperations.UnsafeWrap(
                RefusalEncoding.Encode(refusal.OfWholeTransaction, _map.ClusterVersion));
        }
        command.Writes &= command.Status == (uint)CommandStatus.Ok;
    }

    /// <summary>Returns the commands that commit or abort the parts.</summary>
    /// <param name="commitSecond">The timestamp of the commit record, or null if there is none.</param>
    public IEnumerable<(GroupId Group, GroupCommand Command)> Finish(ulong? commitSecond) =>
        _parts.Values.Select(part => (part.Group, new GroupCommand
        {
            FinishPart = commitSecond is not { } second ? new FinishPart { Attempt = part.Id.ToRecord() } : new()
            {
                Attempt = part.Id.ToRecord(), Ticket = part.Result!.Ticket, Commit = true, UnixSecond = second,
                IsLong = part.IsLong,
            },
        }));

    private void Plan()
    {
        var compares = _plan.Transaction.Compares;
        for (var i = 0; i < compares.Count; i++)
            if (IndexConditions.Of(compares[i]) is { } condition && _records.Succeeds) PlanCondition(i, condition);
        try
        {
            var merged = new EntryChanges(_plan.Transaction.IndexRepair);
            foreach (var changes in _records.IndexChanges)
                if (FindMaintained(changes.IndexId) is { } index) merged.Merge(index.Schema, changes);
            foreach (var changes in merged.ToMessages()) PlanChanges(FindMaintained(changes.IndexId)!, changes);
        }
        catch (TransactionRefusedException e)
        {
            _refusal = e;
        }
    }

    private void PlanCondition(int position, IndexCondition condition)
    {
        var keys = new KeyBounds(condition.Start.Memory, condition.End.Memory);
        if (_map.FindIndex(new KeyspaceId(condition.IndexId))
                is { State: IndexState.Ready or IndexState.Building } index
            && IndexConditions.Fits(_plan.Transaction.Compares[position], index.Schema, _plan.FirstRange.Keyspace, keys)
            && _map.Resolve(index.Id, keys.Start.Span) is { } range && range.Keys.Covers(keys))
            PartOf(index, range).Add(range, position, keys, condition.Revision);
        else FalseCondition ??= position;
    }

    private void PlanChanges(IndexDescriptor index, IndexChanges changes)
    {
        foreach (var change in changes.Entries)
        {
            var range = _map.Resolve(index.Id, change.Key.Span)!;
            if (!index.IsDroppedIn(range.Group)) PartOf(index, range).Add(range, change);
        }
    }

    /// <summary>Returns null for an index that has failed or is gone, which a group may not know yet.</summary>
    private IndexDescriptor? FindMaintained(ulong id)
    {
        var index = _map.FindIndex(new KeyspaceId(id));
        LacksIndex |= index is null && KeyspaceRules.CreatedAt(new KeyspaceId(id)) > _map.Revision;
        return index is { IsMaintained: true } ? index : null;
    }

    private IndexPart PartOf(IndexDescriptor index, RangeDescriptor range)
    {
        if (!_parts.TryGetValue((index.Id, range.Group), out var part))
            _parts.Add((index.Id, range.Group), part = new IndexPart(_records.Id, index, range.Group));
        return part;
    }
}
