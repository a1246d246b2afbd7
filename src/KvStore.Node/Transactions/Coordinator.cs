using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Leases;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;

namespace KvStore.Node.Transactions;

/// <summary>
/// Runs two-phase commit for the transactions whose first key is in a group that this node leads. An attempt exists
/// only in memory. If this node dies, the participants ask the group's next leader
/// (<see cref="PreparedTransactionResolver"/>). Only the <see cref="GroupCalls"/> worker uses it.
/// </summary>
/// <remarks>
/// <list type="number">
/// <item>The transaction is divided into one part per group. Before any key is locked, each group registers the leases
/// that its part uses.</item>
/// <item>The <see cref="AttemptRounds"/> prepare or preview the parts. After each round,
/// <see cref="CoordinatorRules.Next"/> chooses the next step.</item>
/// <item>The Decide is proposed to this node's own replica exactly once, and its result answers the caller.</item>
/// <item><see cref="CommitDelivery"/> finishes the other parts.</item>
/// </list>
/// <para>
/// An abort before the Decide needs no log entry in the coordinator, so it also works on a full disk.
/// </para>
/// </remarks>
internal sealed class Coordinator(Func<NodeView> view, GroupCalls calls, Participants participants,
    LeaseRegistrations leases, AttemptIds ids, CommitDelivery delivery, TransactionCounts counts,
    HandOffWriteRetrier moving, LockOwners owners, ITimeSource time, Action<GroupReplica, AttemptId> releasing,
    Action<WriteBatch> propose, IReplicaObserver? observer)
{
    private readonly HashSet<AttemptId> _running = [];
    private readonly Dictionary<(GroupId Group, bool IsLocalRead), AttemptLimiter> _limiters = [];

    public bool IsIdle => _limiters.Count == 0;

    /// <summary>Whether this node may still propose, or still awaits, the Decide of the attempt.</summary>
    public bool IsRunning(AttemptId id) => _running.Contains(id);

    /// <summary>
    /// Starts the transaction. Its batch must have reserved space in its group's queue, and keeps that space until the
    /// caller is answered.
    /// </summary>
    public void Begin(CrossRangeRequest request)
    {
        // Others are waiting for a reservation or a turn, so its holder must not queue behind them.
        if (request.IsContended)
        {
            AdmitLeases(request, 0);
            return;
        }
        if (!_limiters.TryGetValue(LimiterKeyOf(request), out var limiter))
            _limiters[LimiterKeyOf(request)] = limiter = new(calls.RoundTrips, next => AdmitLeases(next, 0), Fail);
        limiter.Add(request, time.Now);
    }

    /// <summary>Starts the waiting transactions for which others have made room.</summary>
    public void StartWaiting(MonotonicTime now)
    {
        foreach (var (key, limiter) in _limiters)
        {
            limiter.StartWaiting(now);
            if (limiter.IsEmpty) _limiters.Remove(key);
        }
    }

    public void Abandon(NodeError error)
    {
        foreach (var limiter in _limiters.Values) limiter.Abandon(error);
    }

    /// <summary>Reads within one group have their own limit, so that no other group can delay them.</summary>
    private static (GroupId Group, bool IsLocalRead) LimiterKeyOf(CrossRangeRequest request) => (request.Replica.Group,
        request is { WritePlan: WritePlan.Read, Cut.Parts.Count: 1, Batch.Commands.UsesIndexes: false });

    private void AdmitLeases(CrossRangeRequest request, int from)
    {
        for (var i = from; i < request.Cut.Parts.Count; i++)
        {
            var (part, next) = (request.Cut.Parts[i], i + 1);
            if (part.Leases.Count == 0) continue;
            var known = view().Find(part.Group)?.Machine?.Leases;
            var unknown = part.Leases.Where(lease => lease.Owner != part.Group && known?.Knows(lease) != true).ToList();
            if (unknown.Count == 0) continue;
            leases.Admit(part.Group, unknown, request.Batch.Deadline, error =>
            {
                if (error is null) AdmitLeases(request, next);
                else Fail(request, error);
            });
            return;
        }
        Start(request);
    }

    private void Start(CrossRangeRequest request)
    {
        var replica = request.Replica;
        if (replica.View is not { IsLeader: true, Term: var term } || replica.Machine is not { } machine)
        {
            Fail(request, replica.NotLeaderError());
            return;
        }
        var id = ids.Next(replica.Group, term, machine.Commits.Floor);
        _running.Add(id);
        owners.Begin(id, request.Batch.Origin, time.Now);
        var rounds = new AttemptRounds(request.Cut, id, request.Protocol, () => view().Map!, ids.UnixSecond);
        RunRound(new Attempt(request, rounds));
    }

    /// <summary>Carries out the step that follows a round. The reply is used only to answer the caller.</summary>
    private void Continue(Attempt attempt, RoundOutcome outcome, in Reply reply = default)
    {
        var request = attempt.Request;
        var step = CoordinatorRules.Next(request.Protocol, outcome, attempt.Locality);
        if (step is not (NextStep.RunRound or NextStep.CheckRead or NextStep.Decide)) End(attempt);
        if (outcome is RoundOutcome.Decided or RoundOutcome.Unchanged or RoundOutcome.IndexConditionFalse)
            observer?.Validated(request.Batch, request.Protocol);

        switch (step)
        {
            case NextStep.RunRound: RunRound(attempt); break;
            case NextStep.CheckRead: CheckRead(attempt); break;
            case NextStep.Decide: Decide(attempt); break;
            case NextStep.Answer: Answer(attempt, reply.Result); break;
            case NextStep.AnswerRead: AnswerRead(attempt); break;
            case NextStep.Fail: Fail(request, reply.ToCallerError()!); break;
            case NextStep.Restart: Restart(request); break;
            case NextStep.Reread: Start(request with { FailedChecks = request.FailedChecks + 1 }); break;
            case NextStep.RunOrdered: RunOrdered(attempt); break;
            case NextStep.RunWithFalseCondition:
                Start(request.WithFalseCondition(attempt.Rounds.Entries!.FalseCondition!.Value));
                break;
            case NextStep.RunHalfOfLoad: Start(request.FirstHalf()); break;
            case NextStep.ProposePlain: ProposePlain(request); break;
            case NextStep.AwaitRange: AwaitRange(request, reply); break;
            case NextStep.AwaitIndex: AwaitIndex(request); break;
            default: throw new InvalidOperationException($"unknown step {step}");
        }
    }

    private void RunRound(Attempt attempt)
    {
        if (!attempt.Round.MoveNext()) Continue(attempt, CoordinatorRules.OfLastRound(attempt.Rounds));
        else participants.Run(attempt.Round.Current, attempt.Request, answers => RoundEnded(attempt, answers));
    }

    private void RoundEnded(Attempt attempt, (AttemptStep Step, CommandResult Result, NodeError? Error)[] answers)
    {
        foreach (var (step, result, _) in answers)
        {
            if (result.Status == CommandStatus.KeyLocked)
                attempt.Rounds.Unlocked(step.Group, step.Command.PreparePart.Attempt.IndexId);
            attempt.HasMetLock |= step.IsPreview && result is { Status: CommandStatus.Ok, IsUnlocked: false };
        }
        foreach (var (step, result, error) in answers)
        {
            var outcome = CoordinatorRules.OfStep(
                result.Status, error, attempt.LeadsTerm, hasIndexParts: attempt.Rounds.Entries is not null);
            if (outcome == RoundOutcome.Succeeded) continue;
            attempt.HasMetLock |= outcome == RoundOutcome.KeyLocked;
            Continue(attempt, outcome, new Reply(result, error, step.Group));
            return;
        }
        foreach (var (step, result, _) in answers) step.Take(result);
        Continue(attempt, attempt.HasMetLock ? RoundOutcome.PreviewLocked : RoundOutcome.Succeeded);
    }

    private void CheckRead(Attempt attempt)
    {
        if (!attempt.HasMetLock && attempt.Rounds.Previews.Count() == 1) Continue(attempt, RoundOutcome.Unchanged);
        else
            participants.CheckUnchanged(attempt.Rounds, areUnchanged =>
                Continue(attempt, CoordinatorRules.OfCheck(areUnchanged, attempt.Request.FailedChecks)));
    }

    /// <summary>
    /// Proposes the Decide exactly once. A repeated Decide could not distinguish an abort from a commit whose record
    /// has been removed.
    /// </summary>
    private void Decide(Attempt attempt)
    {
        var request = attempt.Request;
        var command = request.Decide(attempt.Rounds, ids.UnixSecond);
        if (command.DecideTransaction.Status != (uint)CommandStatus.Ok && request.IsDivisibleLoad)
        {
            Continue(attempt, RoundOutcome.LoadRefused);
            return;
        }
        attempt.Decision = new GroupProposal(command, request.Batch.Deadline,
            (_, result, error) => calls.Post(() => Decided(attempt, result, error)));
        request.Replica.Loop.Post(LoopInput.Propose(request.Replica, attempt.Decision));
        releasing(request.Replica, attempt.Id);
    }

    private void Decided(Attempt attempt, CommandResult result, NodeError? error)
    {
        var request = attempt.Request;
        request.Batch.Stages.Add(attempt.Decision!.Times);
        attempt.DecideState = error is null ? DecideState.Applied
            : error.OutcomeUnknown ? DecideState.Unknown : DecideState.InNoLog;
        Continue(attempt, CoordinatorRules.OfDecide(result.Status, error),
            new Reply(request.Kind == CommandKind.Transaction ? result with { CommitSecond = null } : result, error));
    }

    /// <summary>
    /// Ends the attempt, and sends its outcome to the participants if this node knows it. A participant that receives
    /// nothing keeps its locks, and asks for the outcome later.
    /// </summary>
    private void End(Attempt attempt)
    {
        _running.Remove(attempt.Id);
        owners.End(attempt.Id, time.Now);
        if (attempt.Request.Protocol == CommitProtocol.Read) return;
        // Only the commit record proves a commit, because the result can be the stored one of any earlier write with
        // the same id. A replica that is replacing its state has no machine, and so cannot look the record up.
        if (attempt is { DecideState: DecideState.Applied, Request.Replica.Machine: { } machine })
            Finish(attempt, new CommandResult { CommitSecond = machine.Commits.Find(attempt.Id)?.Second });
        else if (attempt.DecideState == DecideState.InNoLog)
            foreach (var (group, abort) in attempt.Rounds.Finishes(default)) participants.Call(group, abort);
    }

    private void Finish(Attempt attempt, CommandResult decided)
    {
        var replica = attempt.Request.Replica;
        attempt.Rounds.Unlocked(replica.Group, index: 0);
        var finishes = attempt.Rounds.Finishes(decided);
        if (TransactionAttempt.HasCommitRecord(decided)) delivery.Deliver(replica, attempt.Id, finishes);
        else foreach (var (group, command) in finishes) participants.Call(group, command);
    }

    private void AnswerRead(Attempt attempt)
    {
        var request = attempt.Request;
        var decision = request.Decide(attempt.Rounds, ids.UnixSecond).DecideTransaction;
        var revision = request.Cut.Parts.Index().SelectMany(part => attempt.Rounds.Records.Revisions(part.Index))
            .First(each => each.Range.Id == request.Cut.FirstRange.Id).Revision;
        var result = new CommandResult((CommandStatus)decision.Status, revision)
        {
            Succeeded = decision.Succeeded, Response = decision.Response.ToByteArray(),
        };
        request.Replica.Load.CountRead(request.Cut.FirstRange.Id, AccessedKeys.AllOf(request.Transaction)[0].Key.Span);
        Answer(attempt, result);
    }

    private void Answer(Attempt attempt, CommandResult result)
    {
        var request = attempt.Request;
        if (result.Status == CommandStatus.Ok) counts.CountCompleted(request.Protocol);
        if (result.Status == CommandStatus.Ok && !(request.Protocol == CommitProtocol.Read && attempt.Rounds.IsLocal))
        {
            counts.CountCommit();
            if (request.Kind == CommandKind.Transaction && !result.Succeeded) counts.CountFailedCompare();
        }
        Leave(request);
        request.Batch.Applied([result]);
    }

    private void Fail(CrossRangeRequest request, NodeError error)
    {
        Leave(request);
        request.Batch.Failed(error);
    }

    private void Restart(CrossRangeRequest request)
    {
        counts.CountRestart();
        Start(request);
    }

    private void RunOrdered(Attempt attempt)
    {
        var request = attempt.Request;
        // The lock queues bound their own waiters, which must not keep transactions on other keys from starting.
        if (attempt.HasMetLock) _limiters.GetValueOrDefault(LimiterKeyOf(request))?.Release(request);
        Start(request with { Protocol = CommitProtocol.Ordered });
    }

    private void ProposePlain(CrossRangeRequest request)
    {
        Leave(request);
        request.Batch.Plan = WritePlan.Proposed;
        propose(request.Batch);
    }

    private void AwaitRange(CrossRangeRequest request, in Reply reply)
    {
        Leave(request);
        if (moving.TryRepeat(request.Batch)) return;
        if (reply.ToCallerError() is { } error) request.Batch.Failed(error);
        else request.Batch.Applied([reply.Result]);
    }

    private void AwaitIndex(CrossRangeRequest request)
    {
        Leave(request);
        moving.Repeat(request.Batch);
    }

    private void Leave(CrossRangeRequest request)
    {
        _limiters.GetValueOrDefault(LimiterKeyOf(request))?.Release(request);
        request.Replica.Unqueue(request.Batch);
    }

    /// <summary>The reply to the Decide, or to a step that has failed in a participant.</summary>
    private readonly record struct Reply(CommandResult Result, NodeError? Error, GroupId? Participant = null)
    {
        public NodeError? ToCallerError() =>
            Participant is { } group ? Participants.Refusal(group, Result, Error) : Error;
    }

    /// <summary>What this node knows about the Decide when the attempt ends.</summary>
    private enum DecideState
    {
        /// <summary>Only this node could propose the Decide, so the attempt can never commit.</summary>
        InNoLog,

        /// <summary>The Decide may still commit, so the attempt must not be aborted.</summary>
        Unknown,

        Applied,
    }

    private sealed class Attempt(CrossRangeRequest request, AttemptRounds rounds)
    {
        public CrossRangeRequest Request => request;

        public AttemptId Id => rounds.Records.Id;

        public AttemptRounds Rounds => rounds;

        public IEnumerator<List<AttemptStep>> Round { get; } = rounds.All().GetEnumerator();

        public bool LeadsTerm => request.Replica.View is { IsLeader: true } role && role.Term.Value == Id.Term;

        public Locality Locality => request.Batch.Plan is not null || !rounds.IsLocal ? Locality.Remote
            : request.WritePlan is WritePlan.Previewed or WritePlan.Read ? Locality.Local : Locality.PredictedRemote;

        /// <summary>Whether a step that does not wait has found one of its keys locked.</summary>
        public bool HasMetLock { get; set; }

        /// <summary>The proposal of the Decide command, or null until it is proposed.</summary>
        public GroupProposal? Decision { get; set; }

        public DecideState DecideState { get; set; }
    }
}
