using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Migration;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.History;

/// <summary>
/// Applies a client's Compact request, which only raises the oldest revision that clients can read. The leader discards
/// the history afterwards, as far as backups permit, in steps that are short enough not to delay writes.
/// </summary>
internal static class RequestedCompaction
{
    public static CommandResult Apply(RangeTable ranges, HostedRange range, Revision revision, StateHasher hash,
        EntryContext entry)
    {
        if (range.IsMigrating) return MigrationCommands.Closed(entry);
        if (revision > range.Revision)
            return entry.Refuse(CommandStatus.FutureRevision, range.Revision,
                new(RefusalCode.CompactionOfFutureRevision, revision, range.Revision));
        if (revision <= range.OldestRevision)
            return entry.Refuse(CommandStatus.Compacted, range.Revision,
                new(RefusalCode.AlreadyCompacted, range.OldestRevision));
        ranges.Set(range, range.Properties.RequestCompaction(revision));
        hash.Change(StateChangeKind.CompactionRequested, range.Store.Incarnation.Value, revision.Value, 0);
        return new CommandResult(CommandStatus.Ok, range.Revision) { HasChanged = true };
    }
}
