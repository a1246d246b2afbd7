using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Standby;

namespace KvStore.StateMachine.CrossRange;

/// <summary>Applies the commands that decide the outcome of a transaction in its coordinator's log.</summary>
internal sealed class DecisionCommands(RangeTable ranges, PreparedTransactionTable parts, CommitTable commits,
    ParticipantExecutor runner, PartPreviews previews, EntryWriter entries,
    SessionTable sessions, FenceGuard fences, RangeCommandsApplier writes, EntryContext entry)
{
    private static readonly CommandResult Aborted = new(CommandStatus.Aborted, default);

    /// <summary>Applies a command that concerns a transaction's outcome. Returns null for any other command.</summary>
    public CommandResult? Apply(GroupCommand command) => command.CommandCase switch
    {
        GroupCommand.CommandOneofCase.DecideTransaction => Decide(command.DecideTransaction),
        GroupCommand.CommandOneofCase.ResolvePart => Resolve(command.ResolvePart),
        GroupCommand.CommandOneofCase.ForgetCommits => Forget(command.ForgetCommits),
        _ => null,
    };

    /// <summary>
    /// Commits or aborts a transaction attempt. In both cases it releases the part of the transaction that the
    /// coordinator itself has prepared. A parallel attempt has no such part, so a repeated Decide could apply its
    /// writes again. The coordinator therefore proposes it only once.
    /// </summary>
    private CommandResult Decide(DecideTransaction command)
    {
        var id = AttemptId.From(command.Attempt);
        var own = parts.Find(id);
        var result = command.Abandon ? Aborted : DecideOnce(command, own);
        if (own is not null) parts.Release(own);

        // Replicas of all releases hash this result. A result in the form of another command needs its own number.
        return command.AnswerAs == 0 && commits.Find(id) is { } record
            ? result with { CommitSecond = record.Second } : result;
    }

    private CommandResult DecideOnce(DecideTransaction command, PreparedTransaction? own)
    {
        if (writes.IsBlocked
            || ranges.Find(new RangeRoute(new RangeId(command.Route.RangeId), command.Route.Epoch)) is not { } range)
            return new CommandResult(CommandStatus.EpochNotMatch, default);
        var id = new SessionId(new GroupId(command.SessionGroup), command.SessionIndex);
        if (writes.UseSession(id, command.LowestAwaited, range, entry.Now, out var session) is { } refusal)
            return refusal;
        if (command.Sequence == 0) return Execute(command, range, own);
        if (writes.FindAnswer(range, session, command.Sequence) is { } earlier)
            return writes.ReplayDecision(range, earlier);
        var result = Execute(command, range, own);
        if (result.IsFinal)
            sessions.Keep(session!, new StoredCommandResult(command.Sequence, range.Descriptor.Id, result),
                id.IsNamed ? RoutingKeyOf(own?.Command ?? command.OwnParts.FirstOrDefault()?.Part, range)
                    : RoutingKeys.Unknown);
        return result;
    }

    private RoutingKeys RoutingKeyOf(PreparePart? own, HostedRange range) =>
        own is not null && runner.Locate(own)?.Find(share => share.Range == range).Transaction is { } transaction
            ? RoutingKeys.Of(transaction, range.Descriptor) : RoutingKeys.Unknown;

    private CommandResult Execute(DecideTransaction command, HostedRange range, PreparedTransaction? own)
    {
        if (command.Fence is { } fence && fences.Check(range, fence.Lock, fence.Token) is { } refused) return refused;
        if (!HoldsAllLocks(AttemptId.From(command.Attempt)) || LocateRecords(command, own) is not { } records)
            return Aborted;
        if (RefusedWrites.DisturbsRestore(entry.Role, command, records))
            return RefusedWrites.DuringRestore(entry, range.Revision);

        var response = command.Writes ? Commit(command, records) : command.Response.ToByteArray();
        var result = new CommandResult((CommandStatus)command.Status, range.Revision, command.Succeeded)
        {
            Response = response,
        };
        return command.AnswerAs == 0 || result.Status != CommandStatus.Ok ? result
            : EquivalentTransaction.ResultOf(
                (CommandKind)command.AnswerAs, result, range, records.Locks.FirstKey.Span, entry.KeyTime);
    }

    /// <summary>Returns the coordinator's part with records, or null if any of its parts cannot commit.</summary>
    private LocatedPart? LocateRecords(DecideTransaction command, PreparedTransaction? own)
    {
        if (command.OwnParts.Count == 0)
            return own?.Ticket.Equals(command.Ticket) == true ? new(own.Command, runner.Locate(own), own.Locks) : null;
        return command.OwnParts.Skip(1).All(index => previews.Confirm(index) is not null)
            ? previews.Confirm(command.OwnParts[0]) : null;
    }

    /// <summary>Whether all participants are certain to still hold their key locks for the attempt.</summary>
    /// <remarks>
    /// A participant releases its locks early only after a <see cref="Resolve"/> entry in the coordinator's log has
    /// reported the attempt as aborted. There are two cases. Normally, the Resolve entry raised the abort floor (the
    /// highest attempt id reported as aborted) to the attempt's id, so the floor check fails. Otherwise the Resolve
    /// entry has an earlier term than the attempt. It was appended after the attempt's leader was elected, so that
    /// leader's log does not contain it. No entry of the attempt's term can therefore follow the Resolve entry, and the
    /// term check fails.
    /// </remarks>
    private bool HoldsAllLocks(AttemptId id) => id.CompareTo(commits.Floor) > 0 && id.Term == entry.Term.Value;

    /// <returns>The response, with the revisions of this group's writes filled in.</returns>
    private byte[] Commit(DecideTransaction command, LocatedPart own)
    {
        var second = ranges.RaiseTimestamp(command.UnixSecond);
        if (command.OwnParts.Count == 0 || own.Shares.Count == 1) runner.Write(own.Shares, command.Path, second);
        else runner.WriteUnprepared(own.Shares, command.Path, own.Locks, second);
        foreach (var index in command.OwnParts.Skip(1)) entries.Commit(index.Part.IndexChanges, second);
        commits.Add(new CommitRecord(new CommitState
        {
            Attempt = command.Attempt, Participants = { command.Participants }, Path = command.Path,
            UnixSecond = second, DecidedAtUs = entry.Now, Index = entry.Index.Value,
            FirstKey = ByteString.CopyFrom(own.Locks.FirstKey.Span),
        }));
        var response = TransactionResponse.Parser.ParseFrom(command.Response);
        return ParticipantExecutor.FillRevisions(response, own.Shares)
            ? response.ToByteArray() : command.Response.ToByteArray();
    }

    private CommandResult Resolve(ResolvePart command)
    {
        var part = AttemptId.From(command.Attempt);
        var (id, record) = (part.Whole, commits.Find(part.Whole));
        var commit = record?.FindFinish(new GroupId(command.Group), part.Index, command.Ticket);
        // Raise the abort floor only for an attempt from a term that this group has reached. After a recovery from
        // quorum loss, a participant may ask about a later term that this group has lost. A floor in that term would
        // abort every transaction until the group's term had caught up.
        if (record is null && id.Term <= entry.Term.Value) commits.RaiseFloor(id);
        var finish = commit ?? new FinishPart { Attempt = command.Attempt, Ticket = command.Ticket };
        return new CommandResult(CommandStatus.Ok, default)
        {
            IsCommitted = commit is not null, Response = finish.ToByteArray(),
        };
    }

    private CommandResult Forget(ForgetCommits command) =>
        new(CommandStatus.Ok, default) { Count = command.Attempts.Count(id => commits.Forget(AttemptId.From(id))) };
}
