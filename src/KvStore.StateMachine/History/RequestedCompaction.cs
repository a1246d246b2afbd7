using System.Text;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Migration;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.History;

/// <summary>
/// Applies a client's Compact request, which only raises the oldest revision that clients can read. The leader discards
/// the history afterwards, as far as backups permit, in steps that are short enough not to delay writes.
/// </summary>
internal static class RequestedCompaction
{
    public static CommandResult Apply(RangeTable ranges, HostedRange range, Revision revision, StateHasher hash)
    {
        if (range.IsMigrating) return MigrationCommands.Closed;
        if (revision > range.Revision)
            return Refused(CommandStatus.FutureRevision,
                $"revision {revision} has not been reached; the newest is {range.Revision}");
        if (revision <= range.OldestRevision)
            return Refused(CommandStatus.Compacted,
                $"the history has already been compacted up to revision {range.OldestRevision}");
        ranges.Set(range, range.Properties.RequestCompaction(revision));
        hash.Change(StateChangeKind.CompactionRequested, range.Store.Incarnation.Value, revision.Value, 0);
        return new CommandResult(CommandStatus.Ok, range.Revision) { HasChanged = true };

        CommandResult Refused(CommandStatus status, string reason) =>
            new(status, range.Revision) { Response = Encoding.UTF8.GetBytes(reason) };
    }
}
