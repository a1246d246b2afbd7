using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>
/// Checks and writes the entries in this group's ranges. A command whose entries are all here, open and unlocked writes
/// them itself. Any other command is refused with <see cref="CommandStatus.NeedsCoordinator"/>, and its entries then
/// arrive as the parts of a two-phase commit.
/// </summary>
internal sealed class EntryWriter(RangeTable ranges, PreparedTransactionTable parts, RecordWriter records,
    EntryContext entry)
{
    private readonly List<HostedRange> _unpublished = [];

    /// <summary>Replaces each false condition on an index, because other code takes all of them as true.</summary>
    /// <exception cref="TransactionRefusedException">A coordinator must evaluate a condition.</exception>
    public void EvaluateConditions(KeyspaceId keyspace, Transaction transaction)
    {
        for (var i = 0; i < transaction.Compares.Count; i++)
        {
            var compare = transaction.Compares[i];
            if (IndexConditions.Of(compare) is not { } condition) continue;
            var schema = entry.Indexes.Find(keyspace, condition.IndexId) ?? throw NeedsCoordinator();
            var keys = new KeyBounds(condition.Start.Memory, condition.End.Memory);
            var range = FindOpen(schema.Id, keys.Start.Span);
            if (parts.All.Any(part => part.MayWrite(schema.Id, keys.Start.Span, keys.End.Span)))
                throw NeedsCoordinator();
            if (!IndexConditions.Fits(compare, schema, keyspace, keys) || !range.Descriptor.Keys.Covers(keys)
                || !IsUnchanged(range, keys, condition.Revision))
                transaction.Compares[i] = IndexConditions.False(compare);
        }
    }

    /// <summary>
    /// Writes all entries of a command, or none. The command must not be able to fail afterwards.
    /// </summary>
    /// <param name="keyspace">The keyspace of the records.</param>
    /// <param name="indexes">The changes.</param>
    /// <param name="repair">The build or repair that the command performs, or null.</param>
    /// <exception cref="TransactionRefusedException">A unique value is taken, or a coordinator is needed.</exception>
    public void WriteAll(KeyspaceId keyspace, IReadOnlyList<IndexChanges> indexes, IndexRepair? repair)
    {
        foreach (var changes in indexes)
        {
            var id = new KeyspaceId(changes.IndexId);
            foreach (var change in changes.Entries)
            {
                FindOpen(id, change.Key.Span);
                if (parts.IsLocked(id, change.Key.Span)) throw NeedsCoordinator();
            }
        }
        foreach (var changes in indexes)
            if (FindViolation(changes) is { } found)
                throw EntryChanges.Violation(
                    entry.Indexes.Find(keyspace, changes.IndexId)!, found.Refused, found.Holder.Span, repair);
        foreach (var changes in indexes) Write(changes);
    }

    /// <summary>Checks the part of an index, whose locks are held. If it passes, its commit cannot fail.</summary>
    public EntryCheck Check(List<ParticipantExecutor.RangeOperations> shares, IndexChanges changes)
    {
        var position = 0U;
        foreach (var (range, share) in shares)
        {
            foreach (var compare in share.Compares)
            {
                if (!IsUnchanged(range, new KeyBounds(compare.Key.Memory, compare.End.Memory), compare.UnchangedSince))
                    return new EntryCheck { FalseCondition = position };
                position++;
            }
        }
        // The group of the records may not have learned of the recovery yet.
        if (entry.Indexes.MayHaveLostEntries(changes.IndexId) && changes.Entries.Any(change => change.HasNewValue))
            return new EntryCheck { MayHaveLostEntries = true };
        return FindViolation(changes) ?? new EntryCheck();
    }

    /// <summary>Writes a standby's entries at one revision, except those that another record has.</summary>
    public TakenEntries Replicate(HostedRange range, IReadOnlyList<EntryChange> changes)
    {
        var (taken, sub) = (new TakenEntries(), 0U);
        foreach (var (position, change) in changes.Index())
        {
            var holder = HolderOf(range, change);
            if (change.HasNewValue && holder is not null && holder != change.NewValue)
            {
                if (taken.Positions.Count == 0) taken.FirstHolder = holder;
                taken.Positions.Add(position);
            }
            else if (Write(range, change, holder, sub)) sub++;
        }
        if (sub == 0) return taken;
        range.Advance(range.Revision.Next);
        range.Publish();
        return taken;
    }

    /// <summary>Writes the entries of a committed part, and makes them visible.</summary>
    /// <param name="changes">The changes.</param>
    /// <param name="second">The transaction's timestamp, which no later write of these entries may precede.</param>
    public void Commit(IndexChanges changes, ulong second)
    {
        ranges.RaiseTimestamp(second);
        Write(changes);
        Publish();
    }

    /// <summary>Makes the written entries visible to readers.</summary>
    public void Publish()
    {
        foreach (var range in _unpublished) range.Publish();
        _unpublished.Clear();
    }

    private static TransactionRefusedException NeedsCoordinator() =>
        new(CommandStatus.NeedsCoordinator, new(RefusalCode.EntriesElsewhere));

    private static bool IsUnchanged(HostedRange range, KeyBounds keys, ulong since) => range.Store.IsUnchanged(
        keys.Start, keys.End, range.StoredRevision(keys, new Revision(since)), range.Store.Written);

    private static ByteString? HolderOf(HostedRange range, EntryChange change) =>
        range.Store.TryReadNewest(change.Key.Span, out var found) ? UnsafeByteOperations.UnsafeWrap(found.Value) : null;

    private HostedRange FindOpen(KeyspaceId index, ReadOnlySpan<byte> key) =>
        ranges.Find(index, key) is { IsClosed: false } range ? range : throw NeedsCoordinator();

    private HostedRange RangeOf(IndexChanges changes, EntryChange change) =>
        ranges.Find(new KeyspaceId(changes.IndexId), change.Key.Span)
            ?? throw new InvariantViolationException("the entries lie in ranges of this group");

    private EntryCheck? FindViolation(IndexChanges changes)
    {
        if (!changes.Unique) return null;
        foreach (var change in changes.Entries)
            if (change.HasNewValue && HolderOf(RangeOf(changes, change), change) is { } holder
                && holder != change.NewValue && !change.OldValues.Contains(holder))
                return new EntryCheck { Refused = change, Holder = holder };
        return null;
    }

    /// <summary>Writes the changes to each range at one revision. They are sorted, so they come by range.</summary>
    private void Write(IndexChanges changes)
    {
        for (var i = 0; i < changes.Entries.Count;)
        {
            var (range, sub) = (RangeOf(changes, changes.Entries[i]), 0U);
            for (; i < changes.Entries.Count && range.Descriptor.Contains(changes.Entries[i].Key.Span); i++)
                if (Write(range, changes.Entries[i], HolderOf(range, changes.Entries[i]), sub)) sub++;
            if (sub == 0) continue;
            range.Advance(range.Revision.Next);
            _unpublished.Add(range);
        }
    }

    /// <summary>
    /// Returns whether the entry has changed. During a build, a record may lack its entries, and a duplicate may have
    /// them instead.
    /// </summary>
    private bool Write(HostedRange range, EntryChange change, ByteString? holder, uint sub)
    {
        if (!change.HasNewValue)
            return holder is not null && change.OldValues.Contains(holder)
                && records.Delete(range, change.Key.Span, range.Revision.Next, sub);
        if (holder == change.NewValue) return false;
        records.Put(range, change.Key.Span, change.NewValue.Span, range.Revision.Next, sub, LeaseAttachments.None);
        return true;
    }
}
