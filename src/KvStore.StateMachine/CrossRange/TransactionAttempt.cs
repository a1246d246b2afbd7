using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Transactions;
using Revision = KvStore.Storage.Engine.Revision;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// The coordinator's in-memory state of one attempt. It builds the commands of each step from the results of the
/// earlier steps, and sends nothing itself. Parts are identified by their index in <see cref="TransactionPlan.Parts"/>.
/// Not thread-safe.
/// </summary>
/// <param name="clusterVersion">The version that the coordinator knows. It decides how a refusal is encoded.</param>
internal sealed class TransactionAttempt(TransactionPlan plan, AttemptId id, uint clusterVersion = 0)
{
    private readonly PartResult?[] _prepared = new PartResult?[plan.Parts.Count];
    private ByteString _truths = UnsafeByteOperations.UnsafeWrap(ConditionResults.Initial(plan.Transaction));

    public AttemptId Id => id;

    /// <summary>
    /// The branches that will run. They can still change until all groups have prepared the transaction.
    /// </summary>
    private TransactionPath Path => ConditionResults.PathOf(plan.Transaction, _truths.Span);

    /// <summary>Whether the conditions of the outermost transaction hold, except for those on indexes.</summary>
    public bool Succeeds => Path.Succeeded;

    /// <summary>The entries that the groups have derived. All parts must have been run on the final branches.</summary>
    public IEnumerable<IndexChanges> IndexChanges => Enumerable.Range(0, _prepared.Length)
        .Where(part => _prepared[part]?.Run is { IndexChanges.Count: > 0 })
        .SelectMany(part => RunOn(part, TransactionPathEncoding.Encode(Path))?.IndexChanges ?? []);

    /// <summary>
    /// Whether the result of a Decide command shows that writes were committed. The coordinator then keeps a commit
    /// record until ForgetCommits removes it. A read-only transaction leaves no record, because its participants only
    /// release their locks, whether it commits or aborts.
    /// </summary>
    public static bool HasCommitRecord(in CommandResult decided) => decided.CommitSecond is not null;

    /// <summary>
    /// Builds the command that prepares a part. All earlier parts must have been prepared. The command may be repeated.
    /// </summary>
    public GroupCommand Prepare(int part, ulong unixSecond)
    {
        Invariant.That(part == 0 || _prepared[part - 1] is not null, "parts are prepared in order of group id");
        var command = plan.Parts[part].ToCommand(id, PartKind.Transaction);
        (command.Truths, command.UnixSecond, command.TakesOver) = (_truths, unixSecond, plan.Transaction.Reservation);
        return new GroupCommand { PreparePart = command };
    }

    /// <summary>
    /// Builds the command that takes shared locks for a snapshot. The locks expire, so they need no Decide.
    /// </summary>
    public GroupCommand PrepareSnapshot(int part, ulong lifetimeMicroseconds)
    {
        var command = plan.Parts[part].ToCommand(id, PartKind.Snapshot);
        command.LifetimeUs = lifetimeMicroseconds;
        return new GroupCommand { PreparePart = command };
    }

    /// <summary>
    /// Builds the command that reserves the part's keys. It blocks writers until a transaction with the token takes
    /// over the reservation, or until the reservation expires.
    /// </summary>
    public GroupCommand PrepareReservation(int part, ByteString token, ulong lifetimeMicroseconds,
        ByteString? takesOver = null)
    {
        Invariant.That(!token.IsEmpty, "a reservation has a token");
        var command = plan.Parts[part].ToCommand(id, PartKind.Reservation);
        (command.Reservation, command.LifetimeUs) = (token, lifetimeMicroseconds);
        command.TakesOver = takesOver ?? ByteString.Empty;
        return new GroupCommand { PreparePart = command };
    }

    public void Prepared(int part, in CommandResult result)
    {
        Invariant.That(result.Status == CommandStatus.Ok, "only a successful Prepare has a ticket");
        var prepared = PartResult.Parser.ParseFrom(result.Response);
        _prepared[part] = prepared;
        _truths = prepared.Truths;
    }

    /// <summary>
    /// Builds a part that evaluates its conditions without the results of other parts. Its dry run takes the path that
    /// the results so far predict.
    /// </summary>
    public PreparePart IndependentPart(int part, ulong unixSecond)
    {
        var command = plan.Parts[part].ToCommand(id, PartKind.Transaction);
        command.Truths = UnsafeByteOperations.UnsafeWrap(ConditionResults.Initial(plan.Transaction));
        command.UnixSecond = unixSecond;
        if (Array.Exists(_prepared, result => result is not null))
            command.PredictedPath = TransactionPathEncoding.Encode(Path);
        return command;
    }

    /// <summary>Takes the result of an <see cref="IndependentPart"/>, which replaces any earlier one.</summary>
    public void Evaluated(int part, PartResult result)
    {
        _prepared[part] = result;
        _truths = ConditionResults.Merge(plan.Transaction, _prepared.OfType<PartResult>().Select(each => each.Truths));
    }

    /// <summary>The revisions of the part's ranges at the time when it was prepared.</summary>
    public IEnumerable<(RangeDescriptor Range, Revision Revision)> Revisions(int part) =>
        plan.Parts[part].Ranges.Zip(ResultOf(part).Revisions, (range, revision) => (range, new Revision(revision)));

    /// <summary>
    /// Returns the parts (one per group) whose dry run is outdated and must be repeated. This happens if a group that
    /// was prepared later has changed which branches run, or has reported the counter value that a numbered put needs.
    /// </summary>
    public IReadOnlyList<int> PartsToRerun()
    {
        var path = Path;
        var encoded = TransactionPathEncoding.Encode(path);
        return [.. Enumerable.Range(0, _prepared.Length)
            .Where(part => _prepared[part] is not null)
            .Where(part => RunOn(part, encoded) is null && plan.Parts[part].HasOperationsOn(path))];
    }

    public GroupCommand Rerun(int part) => new()
    {
        RerunPart = new RerunPart
        {
            Attempt = id.ToRecord(), Ticket = ResultOf(part).Ticket, Path = TransactionPathEncoding.Encode(Path),
            IsLong = plan.Parts[part].IsLong,
        },
    };

    public void Reran(int part, in CommandResult result)
    {
        Invariant.That(result.Status == CommandStatus.Ok, "only a successful Rerun has a dry run");
        ResultOf(part).Run = DryRun.Parser.ParseFrom(result.Response);
    }

    /// <summary>The command that commits the transaction, or records why it was refused. Proposed only once.</summary>
    public GroupCommand Decide(RangeRoute route, SessionId session, ulong lowestAwaited, ulong sequence, Fence? fence,
        ulong unixSecond)
    {
        var command = new DecideTransaction
        {
            Attempt = id.ToRecord(), Route = new Route { RangeId = route.Range.Value, Epoch = route.Epoch },
            SessionGroup = session.Group.Value, SessionIndex = session.Index, LowestAwaited = lowestAwaited,
            Sequence = sequence, Fence = fence, UnixSecond = unixSecond,
        };
        for (var part = 0; part < _prepared.Length; part++)
        {
            var (planned, prepared) = (plan.Parts[part], ResultOf(part));
            command.UnixSecond = Math.Max(command.UnixSecond, prepared.UnixSecond);
            if (planned.Group == id.Coordinator) (command.Ticket, command.IsLong) = (prepared.Ticket, planned.IsLong);
            else
                command.Participants.Add(
                    new Participant { Group = planned.Group.Value, Ticket = prepared.Ticket, IsLong = planned.IsLong });
        }
        AddAnswer(command);
        return new GroupCommand { DecideTransaction = command };
    }

    /// <summary>
    /// Builds the command that aborts the attempt in the coordinator's log. It is proposed instead of
    /// <see cref="Decide"/>.
    /// </summary>
    public GroupCommand Abandon() =>
        new() { DecideTransaction = new DecideTransaction { Attempt = id.ToRecord(), Abandon = true } };

    /// <summary>
    /// Builds the command that commits or aborts a part, according to the result of <see cref="Decide"/>.
    /// </summary>
    public GroupCommand Finish(int part, in CommandResult decided) => new()
    {
        FinishPart = HasCommitRecord(decided)
            ? new FinishPart
            {
                Attempt = id.ToRecord(), Ticket = ResultOf(part).Ticket, Commit = true,
                Path = TransactionPathEncoding.Encode(Path), UnixSecond = decided.CommitSecond!.Value,
                IsLong = plan.Parts[part].IsLong,
            }
            : new FinishPart { Attempt = id.ToRecord() },
    };

    /// <summary>
    /// Builds the command that releases the key locks of a snapshot or a reservation in one group. The result's flag is
    /// set if the group still held the locks.
    /// </summary>
    public GroupCommand Release(int part) =>
        new() { FinishPart = new FinishPart { Attempt = id.ToRecord(), Ticket = _prepared[part]?.Ticket } };

    private PartResult ResultOf(int part) =>
        _prepared[part] ?? throw new InvariantViolationException("the part has been prepared");

    private DryRun? RunOn(int part, ByteString path) => ResultOf(part).Run is { } run && run.Path == path ? run : null;

    private void AddAnswer(DecideTransaction command)
    {
        Invariant.That(PartsToRerun().Count == 0, "every part has been run on the branches that are decided");
        var path = Path;
        command.Path = TransactionPathEncoding.Encode(path);
        var runs = Enumerable.Range(0, _prepared.Length).Select(part => RunOn(part, command.Path)).ToList();
        var keysVisited = _prepared.Aggregate(0UL, (sum, prepared) => sum + prepared!.KeysVisited);
        try
        {
            command.Response = ResultMerger.Merge(plan, path, runs, keysVisited, clusterVersion).ToByteString();
            command.Succeeded = path.Succeeded;
            command.Writes = runs.Exists(run => run is { Writes: true });
        }
        catch (TransactionRefusedException e)
        {
            command.Status = (uint)e.Status;
            command.Response = UnsafeByteOperations.UnsafeWrap(
                RefusalEncoding.Encode(e.OfWholeTransaction, clusterVersion));
        }
    }
}
