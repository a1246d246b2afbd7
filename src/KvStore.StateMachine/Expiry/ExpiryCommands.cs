using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Expiry;

/// <summary>Applies <see cref="ExpireKeys"/>.</summary>
internal sealed class ExpiryCommands(RangeTable ranges, RecordWriter records)
{
    /// <summary>
    /// Deletes due keys, starting with the range that has the earliest deadline. Each range gains one revision at most.
    /// </summary>
    public CommandResult Expire(ExpireKeys command, ulong now)
    {
        var deleted = 0U;
        while (deleted < command.KeysMax && NextDue(now) is { } range)
            deleted += DeleteDue(range, command.KeysMax - deleted, now);
        return new CommandResult(CommandStatus.Ok, default, Flag: NextDue(now) is not null, Number: deleted);
    }

    private HostedRange? NextDue(ulong now) => ranges.NextToExpire() is { } range && IsDue(range, now) ? range : null;

    private static bool IsDue(HostedRange range, ulong now) =>
        range.Expiries.NextDeadline is not KeyTtl.Never and var deadline && deadline <= now;

    private uint DeleteDue(HostedRange range, uint keysMax, ulong now)
    {
        var revision = range.Revision.Next;
        var deleted = 0U;
        for (; deleted < keysMax && IsDue(range, now); deleted++)
        {
            Invariant.That(records.Delete(range, range.Expiries.NextKey.Span, revision, deleted),
                "a key in the expiry index exists");
        }
        range.Advance(revision);
        range.Publish();
        return deleted;
    }
}
