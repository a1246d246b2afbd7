using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Applies the commands that a participant of a transaction receives. Each command may be duplicated or delayed.
/// </summary>
/// <remarks>
/// A dry run never gives anything back. A delayed copy of a Prepare may run after the decision, and must not undo what
/// Finish relies on.
/// </remarks>
internal sealed class ParticipantCommands(RangeTable ranges, PreparedTransactionTable parts,
    ParticipantExecutor runner, RangeCommandsApplier writes,
    ExpiryCommands expiry, LeaseCommands leases, EntryWriter entries, EntryContext entry)
{
    private static readonly CommandResult Done = new(CommandStatus.Ok, default);

    /// <summary>The total size of the dry-run results that the current log entry has returned, in bytes.</summary>
    private long _answerBytes;

    private CommandResult Full =>
        entry.Refuse(CommandStatus.ResourceExhausted, default, new(RefusalCode.TooManyPreparedParts));

    public void BeginEntry() => _answerBytes = 0;

    /// <summary>Applies a command for a participant. Returns null for any other command.</summary>
    public CommandResult? Apply(GroupCommand command) => command.CommandCase switch
    {
        GroupCommand.CommandOneofCase.PreparePart => Prepare(command.PreparePart),
        GroupCommand.CommandOneofCase.RerunPart => Rerun(command.RerunPart),
        GroupCommand.CommandOneofCase.FinishPart => Finish(command.FinishPart),
        GroupCommand.CommandOneofCase.ReleaseReservation =>
            Done with { HasChanged = parts.ReleaseReservation(command.ReleaseReservation.Token) },
        _ => null,
    };

    private CommandResult Prepare(PreparePart command)
    {
        if (writes.IsBlocked || runner.Locate(command) is not { } shares)
            return new CommandResult(CommandStatus.EpochNotMatch, default);
        if (IsEntryTooFullFor(shares)) return Full;
        if (parts.Find(AttemptId.From(command.Attempt)) is { } earlier)
        {
            // Treat the command as a duplicate only if its operations match too. A coordinator that has lost its log in
            // a recovery can reuse the attempt id of a transaction that is still prepared here.
            var messages = MessageEquality.DuringApply(entry.ClusterVersion);
            var isRepeated = earlier.Kind == command.Kind && earlier.Command.Shares.Equals(command.Shares)
                && messages.Equals(earlier.Command.IndexChanges, command.IndexChanges);
            return isRepeated ? Report(earlier, command, shares) : CommandResult.LockedBy(earlier.Number);
        }
        // Refuse to prepare new transactions on a range that is waiting to be closed for a split, move or merge.
        // Otherwise a busy range would always have a prepared transaction, and could never be closed.
        if (shares.Exists(share => share.Range.Leaving == SourcePhase.Draining))
            return new CommandResult(CommandStatus.EpochNotMatch, default);
        var locks = KeyLocks.Of(command, shares.Select(share => share.Transaction));
        if (parts.FindBlockerOfPrepare(locks, command.TakesOver) is { } blocker)
            return CommandResult.LockedBy(blocker.Number);
        var part = parts.Describe(command, locks, ranges.RaiseTimestamp(command.UnixSecond));
        if (!parts.HasRoomFor(part)) return Full;
        // Delete overdue keys before locking. A key that passes from one transaction straight to the next would
        // otherwise never expire.
        expiry.ExpireOverdue(entry.KeyTime);
        leases.CollectKeys();
        parts.ReleaseReservation(command.TakesOver);
        parts.Add(part);
        return Report(part, command, shares);
    }

    private CommandResult Report(PreparedTransaction part, PreparePart command,
        List<ParticipantExecutor.RangeOperations> shares)
    {
        var result = part.Kind != PartKind.Transaction
            ? new PartResult { Revisions = { shares.Select(share => share.Range.Revision.Value) } }
            : command.IndexChanges is { } changes ? new PartResult { EntryCheck = entries.Check(shares, changes) }
            : runner.Evaluate(command, shares, part);
        (result.Ticket, result.UnixSecond) = (part.Ticket, part.Second);
        return Answer(result);
    }

    private CommandResult Rerun(RerunPart command)
    {
        if (parts.Find(AttemptId.From(command.Attempt)) is not { } part || !part.Ticket.Equals(command.Ticket))
            return new CommandResult(CommandStatus.Aborted, default);
        var shares = runner.Locate(part);
        if (IsEntryTooFullFor(shares)) return Full;
        return Answer(runner.Try(shares, TransactionPathEncoding.Decode(shares[0].Transaction, command.Path), part));
    }

    /// <summary>
    /// Commits or aborts this group's prepared part of a transaction. This never fails, and runs even in a group that
    /// refuses requests after a recovery.
    /// </summary>
    private CommandResult Finish(FinishPart command)
    {
        if (parts.Find(AttemptId.From(command.Attempt)) is not { } part) return Done;
        // Ignore the command if its ticket, which identifies the log entry that prepared the part, does not match. A
        // delayed duplicate of Prepare may have prepared the same attempt again with a different ticket, and that
        // second part can only be aborted.
        if ((command.Commit || command.Ticket is not null) && !part.Ticket.Equals(command.Ticket)) return Done;
        if (command.Commit && part.Command.IndexChanges is { } changes) entries.Commit(changes, command.UnixSecond);
        else if (command.Commit) runner.Write(runner.Locate(part), command.Path, command.UnixSecond);
        parts.Release(part);
        return Done with { HasChanged = true };
    }

    private bool IsEntryTooFullFor(List<ParticipantExecutor.RangeOperations> shares) =>
        _answerBytes >= RangeCommandsApplier.AnswerBytesMax
        || shares.Exists(share => entry.MustPostpone(share.Transaction));

    private CommandResult Answer(IMessage message)
    {
        var bytes = message.ToByteArray();
        _answerBytes += bytes.Length;
        return Done with { Response = bytes };
    }
}
