using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Sessions;
using Transaction = KvStore.StateMachine.Protos.Commands.Transaction;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// Applies the commands of a RangeCommands batch in order. It checks range ownership, then the client session, then the
/// fence, and finally the command's own conditions.
/// </summary>
internal sealed class RangeCommandsApplier(RangeTable ranges, SessionTable sessions, CommandExecutor executor,
    StateHasher hash, EntryContext entry)
{
    /// <summary>
    /// The limit on the total size of the values and transaction results that one entry returns, because a small batch
    /// can request a lot of data. Once the limit is reached, commands that may return data are refused. It must never
    /// change, because all replicas must agree.
    /// </summary>
    public const long AnswerBytesMax = 16L << 20;

    /// <summary>The bytes that a failed search for stored values counts towards <see cref="AnswerBytesMax"/>.</summary>
    private const long FailedRestoreBytes = 1 << 20;

    /// <summary>The size of the data that the current entry has returned so far.</summary>
    private long _answerBytes;
    /// <summary>The ranges written since the last Publish, in order. A range may be listed more than once.</summary>
    private readonly List<HostedRange> _written = [];

    /// <summary>
    /// Whether writes are refused. After a recovery, a group applies no writes while it may still hold keys of expired
    /// leases.
    /// </summary>
    public bool IsBlocked { get; set; }

    public void BeginEntry() => _answerBytes = 0;

    public void Apply(ReadOnlySpan<byte> bytes, ulong groupTime, List<CommandResult>? results)
    {
        var batch = RangeCommandsView.Read(bytes);
        Invariant.That(!batch.Malformed, "the RangeCommands can be read");
        var range = IsBlocked ? null : ranges.Find(batch.Route);
        if (range is null)
        {
            // The commands are not applied and their results are not stored, so the client can retry the same sequence
            // numbers at the range's owner.
            foreach (var command in batch.Commands)
                Answer(command, new CommandResult(CommandStatus.EpochNotMatch, default), results);
            return;
        }
        _written.Add(range);
        if (UseSession(batch.Session, batch.LowestAwaited, range, groupTime, out var session) is { } refusal)
        {
            foreach (var command in batch.Commands) Answer(command, refusal, results);
            return;
        }
        var result = default(CommandResult);
        foreach (var command in batch.Commands)
        {
            Invariant.That(!command.Malformed, "the command can be read");
            // The commands of a batch are applied in order, so all commands after a blocked one must wait too.
            if (result.Status == CommandStatus.KeyLocked) result = result with { IsFirstLocked = false };
            else if (result.Status != CommandStatus.NeedsCoordinator)
                result = command.Sequence == 0 ? Execute(range, command) : ExecuteOnce(range, session, command);
            Answer(command, result, results);
        }
    }

    /// <summary>Makes the writes of the current entry visible to readers, atomically for each range.</summary>
    public void Publish()
    {
        foreach (var range in _written) range.Publish();
        _written.Clear();
    }

    /// <summary>
    /// Finds and renews the session of a batch, and discards its acknowledged results. A named session is opened if it
    /// does not exist. Returns the refusal of the whole batch, or null if its commands may proceed.
    /// </summary>
    public CommandResult? UseSession(SessionId id, ulong lowestAwaited, HostedRange range, ulong now,
        out ClientSession? session)
    {
        session = id.IsNone ? null : sessions.Use(id, range, now);
        if (id is { IsNamed: true, IsNone: false })
        {
            if (session is not null && NamedSessions.AreInConflict(session.LowestAwaited, lowestAwaited))
                return entry.Refuse(
                    CommandStatus.InvalidArgument, range.Revision, new(RefusalCode.IdempotencyKeyReused));
            if (session is null && ClusterFeature.IdempotencyKeys.IsEnabledAt(entry.ClusterVersion))
            {
                if (!sessions.HasRoomFor(id)) return TooManyKeys(range);
                session = sessions.OpenNamed(id, range.Descriptor.Id, now,
                    ClusterFeature.SmallStoredResults.IsEnabledAt(entry.ClusterVersion)
                        ? RoutingKeys.None : RoutingKeys.Unknown);
            }
        }
        if (session is not null) sessions.Acknowledge(session, lowestAwaited);
        return null;
    }

    /// <summary>
    /// Returns the result for a sequence number that must not be executed, or null if the number is new.
    /// </summary>
    public CommandResult? FindAnswer(HostedRange range, ClientSession? session, ulong sequence)
    {
        if (session is null) return new CommandResult(CommandStatus.SessionExpired, range.Revision);
        switch (session.Find(sequence, out var answer))
        {
            case SequenceState.Answered:
                return answer.Result;
            case SequenceState.Acknowledged:
                return new CommandResult(CommandStatus.SessionExpired, range.Revision);
            case SequenceState.TooFarAhead:
            case SequenceState.New
                when session.Id.IsNamed && sequence - session.LowestAwaited >= NamedSessions.WritesPerRequestMax:
                return new CommandResult(CommandStatus.InvalidArgument, range.Revision);
            case SequenceState.New when session.Id.IsNamed && !sessions.HasRoomFor(session.Id):
                return TooManyKeys(range);
            default:
                return null;
        }
    }

    /// <summary>Like <see cref="Replay"/>, but for a decision, whose result nothing else limits or counts.</summary>
    public CommandResult ReplayDecision(HostedRange range, in CommandResult stored)
    {
        if (!stored.HasDigests) return stored;
        if (_answerBytes >= AnswerBytesMax) return ResultsTooLarge(range);
        var restored = Replay(range, stored);
        _answerBytes += restored.ContentBytes;
        return restored;
    }

    /// <summary>Converts a result of <see cref="FindAnswer"/> to the result that the retry returns.</summary>
    private CommandResult Replay(HostedRange range, in CommandResult stored)
    {
        if (!stored.HasDigests) return stored;
        var restored = LargeResults.Restore(stored, range);
        if (restored.Status != CommandStatus.Ok) _answerBytes += FailedRestoreBytes;
        return restored;
    }

    private CommandResult ExecuteOnce(HostedRange range, ClientSession? session, scoped in CommandView command)
    {
        if (FindAnswer(range, session, command.Sequence) is { } earlier)
            return _answerBytes >= AnswerBytesMax && earlier.ContentBytes > 0
                && ClusterFeature.BoundedRetries.IsEnabledAt(entry.ClusterVersion)
                ? ResultsTooLarge(range) : Replay(range, earlier);
        var result = Execute(range, command);
        if (result.IsFinal)
            sessions.Keep(session!, new StoredCommandResult(command.Sequence, range.Descriptor.Id, result),
                session!.Id.IsNamed ? RoutingKeyOf(range, command) : RoutingKeys.Unknown);
        return result;
    }

    private static RoutingKeys RoutingKeyOf(HostedRange range, scoped in CommandView command) =>
        command.Kind == CommandKind.Transaction
            ? RoutingKeys.Of(Transaction.Parser.ParseFrom(command.Transaction), range.Descriptor)
            : RoutingKeys.Of(command.Key, range.Descriptor);

    private CommandResult Execute(HostedRange range, scoped in CommandView command) =>
        _answerBytes >= AnswerBytesMax
            && command.Kind is (CommandKind.CompareAndSwap or CommandKind.Increment or CommandKind.Transaction)
            ? ResultsTooLarge(range) : executor.Execute(range, command);

    private CommandResult ResultsTooLarge(HostedRange range) =>
        entry.Refuse(CommandStatus.ResourceExhausted, range.Revision, new(RefusalCode.EntryResultsTooLarge));

    private CommandResult TooManyKeys(HostedRange range) =>
        entry.Refuse(CommandStatus.ResourceExhausted, range.Revision, new(RefusalCode.TooManyIdempotencyKeys));

    private void Answer(scoped in CommandView command, in CommandResult result, List<CommandResult>? results)
    {
        hash.Result(command.Sequence, result);
        _answerBytes += result.HasCurrent ? result.Current!.Value.Value.Length : result.Response?.Length ?? 0;
        results?.Add(result);
    }
}
