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
/// <item>The <see cref="AttemptRounds"/> prepare or preview the parts. If a parallel attempt meets a lock or a wrong
/// prediction, an ordered attempt follows.</item>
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
    Action<WriteBatch> propose)
{
    /// <summary>After this many failed checks, a read-only transaction goes through the log.</summary>
    private const int FailedChecksMax = 3;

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
        request is { WritePlan: WritePlan.Read, Plan.Parts.Count: 1, Batch.Commands.UsesIndexes: false });

    private void AdmitLeases(CrossRangeRequest request, int from)
    {
        for (var i = from; i < request.Plan.Parts.Count; i++)
        {
            var (part, next) = (request.Plan.Parts[i], i + 1);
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
        var rounds = new AttemptRounds(request.Plan, id, request.Protocol, () => view().Map!, ids.UnixSecond);
        RunRound(new Attempt(request, rounds));
    }

    private void RunRound(Attempt attempt)
    {
        if (!attempt.Round.MoveNext())
        {
            Conclude(attempt);
            return;
        }
        participants.Run(attempt.Round.Current, attempt.Request, answers =>
        {
            foreach (var (step, result, _) in answers)
            {
                if (result.Status == CommandStatus.KeyLocked)
                    attempt.Rounds.Unlocked(step.Group, step.Command.PreparePart.Attempt.IndexId);
                attempt.HasMetLock |= step.IsPreview && result is { Status: CommandStatus.Ok, IsUnlocked: false };
            }
            if (!Array.TrueForAll(answers, each => MayContinue(attempt, each.Step.Group, each.Result, each.Error)))
                return;
            foreach (var (step, result, _) in answers) step.Take(result);
            if (attempt is { HasMetLock: true, Request.Protocol: CommitProtocol.Parallel }) FallBack(attempt);
            else RunRound(attempt);
        });
    }

    private void Conclude(Attempt attempt)
    {
        var (request, rounds) = (attempt.Request, attempt.Rounds);
        if (request.Protocol != CommitProtocol.Ordered && !rounds.IsComplete) FallBack(attempt);
        else if (request.Protocol == CommitProtocol.Read) CheckRead(attempt);
        else if (request is { Protocol: CommitProtocol.Parallel, Batch.Plan: null } && rounds.IsLocal) Propose(attempt);
        else if (rounds.IsComplete) Decide(attempt);
        else
        {
            Abort(attempt);
            if (rounds.Entries!.LacksIndex) AwaitIndex(request);
            else Start(request.WithFalseCondition(rounds.Entries.FalseCondition!.Value));
        }
    }

    /// <summary>Gives up an attempt that cannot wait for locks, and continues in a way that can.</summary>
    private void FallBack(Attempt attempt)
    {
        var request = attempt.Request;
        if (attempt.Rounds.IsLocal && request.WritePlan is WritePlan.Previewed or WritePlan.Read)
        {
            Propose(attempt);
            return;
        }
        Abort(attempt);
        // The lock queues bound their own waiters, which must not keep transactions on other keys from starting.
        if (attempt.HasMetLock) _limiters.GetValueOrDefault(LimiterKeyOf(request))?.Release(request);
        Start(request with { Protocol = CommitProtocol.Ordered });
    }

    /// <summary>Proposes the caller's own command instead, because it seems to need no other group.</summary>
    private void Propose(Attempt attempt)
    {
        Abort(attempt);
        Leave(attempt.Request);
        attempt.Request.Batch.Plan = WritePlan.Proposed;
        propose(attempt.Request.Batch);
    }

    private void CheckRead(Attempt attempt)
    {
        if (!attempt.HasMetLock && attempt.Rounds.Previews.Count() == 1)
        {
            AnswerRead(attempt);
            return;
        }
        participants.CheckUnchanged(attempt.Rounds, areUnchanged =>
        {
            var failedChecks = attempt.Request.FailedChecks + 1;
            if (areUnchanged == true) AnswerRead(attempt);
            else if (areUnchanged is null || failedChecks == FailedChecksMax) FallBack(attempt);
            else
            {
                End(attempt);
                Start(attempt.Request with { FailedChecks = failedChecks });
            }
        });
    }

    private void AnswerRead(Attempt attempt)
    {
        var request = attempt.Request;
        var decision = request.Decide(attempt.Rounds, ids.UnixSecond).DecideTransaction;
        var revision = request.Plan.Parts.Index().SelectMany(part => attempt.Rounds.Records.Revisions(part.Index))
            .First(each => each.Range.Id == request.Plan.FirstRange.Id).Revision;
        var result = new CommandResult((CommandStatus)decision.Status, revision)
        {
            Succeeded = decision.Succeeded, Response = decision.Response.ToByteArray(),
        };
        request.Replica.Load.CountRead(request.Plan.FirstRange.Id, AccessedKeys.AllOf(request.Transaction)[0].Key.Span);
        End(attempt);
        Answer(attempt, result);
    }

    /// <summary>Plans the transaction again when an index has been created, moved or dropped.</summary>
    private void AwaitIndex(CrossRangeRequest request)
    {
        Leave(request);
        moving.Repeat(request.Batch);
    }

    /// <summary>Aborts the attempt unless the step has succeeded and the attempt can still commit.</summary>
    private bool MayContinue(Attempt attempt, GroupId group, in CommandResult result, NodeError? error)
    {
        var leadsTerm = attempt.Request.Replica.View is { IsLeader: true } role && role.Term.Value == attempt.Id.Term;
        if (error is null && result.Status == CommandStatus.Ok && leadsTerm) return true;
        if (error is null && attempt.Request.Protocol != CommitProtocol.Ordered
            && result.Status is CommandStatus.KeyLocked or CommandStatus.Aborted)
        {
            attempt.HasMetLock |= result.Status == CommandStatus.KeyLocked;
            FallBack(attempt);
            return false;
        }
        Abort(attempt);
        if (error is null && result.Status is CommandStatus.Ok or CommandStatus.Aborted) Restart(attempt.Request);
        else if (error is null && result.Status == CommandStatus.EpochNotMatch && attempt.Rounds.Entries is not null)
            AwaitIndex(attempt.Request);
        else if (error is null && result.Status == CommandStatus.EpochNotMatch)
            PlanAgain(attempt.Request, Participants.Refusal(group, result, error));
        else Fail(attempt.Request, Participants.Refusal(group, result, error));
        return false;
    }

    /// <summary>
    /// Tells the participants to release the attempt's locks. Call it only if the Decide command is in no log. Only
    /// this node could propose that command, so the attempt can then never commit. A participant that misses the
    /// message asks for the outcome later.
    /// </summary>
    private void Abort(Attempt attempt)
    {
        End(attempt);
        foreach (var (group, abort) in attempt.Rounds.Finishes(default)) participants.Call(group, abort);
    }

    private void End(Attempt attempt)
    {
        _running.Remove(attempt.Id);
        owners.End(attempt.Id, time.Now);
    }

    private void Restart(CrossRangeRequest request)
    {
        counts.CountRestart();
        Start(request);
    }

    /// <summary>Plans the transaction again, because one of its ranges is closed or has moved.</summary>
    private void PlanAgain(CrossRangeRequest request, NodeError otherwise)
    {
        Leave(request);
        if (!moving.TryRepeat(request.Batch)) request.Batch.Failed(otherwise);
    }

    /// <summary>
    /// Proposes the Decide exactly once. A repeated Decide could not distinguish an abort from a commit whose record
    /// has been removed.
    /// </summary>
    private void Decide(Attempt attempt)
    {
        var request = attempt.Request;
        var command = request.Decide(attempt.Rounds, ids.UnixSecond);
        if (command.DecideTransaction.Status != (uint)CommandStatus.Ok && request.Shorten() is { } shorter)
        {
            Abort(attempt);
            Start(shorter);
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
        // A full log makes a Prepare wait, but refuses a Decide that carries data.
        if (error is { OutcomeUnknown: false, Code: NodeErrorCode.Unavailable }
            && request.Protocol == CommitProtocol.Parallel)
        {
            FallBack(attempt);
            return;
        }
        if (error is not null)
        {
            // If the outcome is unknown, the Decide may still commit, so do not abort. The participants keep their
            // locks until the log shows the outcome.
            if (error.OutcomeUnknown) End(attempt);
            else Abort(attempt);
            Fail(request, error);
            return;
        }

        End(attempt);
        // Only the commit record proves a commit, because the result can be the stored one of any earlier write with
        // the same id. If the replica is replacing its state, the participants have to ask for the outcome.
        if (request.Replica.Machine is { } machine)
            Finish(attempt, new CommandResult { CommitSecond = machine.Commits.Find(attempt.Id)?.Second });

        if (result.Status != CommandStatus.Aborted)
            Answer(attempt, request.Kind == CommandKind.Transaction ? result with { CommitSecond = null } : result);
        else if (request.Protocol == CommitProtocol.Parallel) Start(request with { Protocol = CommitProtocol.Ordered });
        else Restart(request);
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
        if (result.Status == CommandStatus.EpochNotMatch && moving.TryRepeat(request.Batch)) return;
        request.Batch.Applied([result]);
    }

    private void Finish(Attempt attempt, CommandResult decided)
    {
        var replica = attempt.Request.Replica;
        attempt.Rounds.Unlocked(replica.Group, index: 0);
        var finishes = attempt.Rounds.Finishes(decided);
        if (TransactionAttempt.HasCommitRecord(decided)) delivery.Deliver(replica, attempt.Id, finishes);
        else foreach (var (group, command) in finishes) participants.Call(group, command);
    }

    private void Leave(CrossRangeRequest request)
    {
        _limiters.GetValueOrDefault(LimiterKeyOf(request))?.Release(request);
        request.Replica.Unqueue(request.Batch);
    }

    private void Fail(CrossRangeRequest request, NodeError error)
    {
        Leave(request);
        request.Batch.Failed(error);
    }

    private sealed class Attempt(CrossRangeRequest request, AttemptRounds rounds)
    {
        public CrossRangeRequest Request => request;

        public AttemptId Id => rounds.Records.Id;

        public AttemptRounds Rounds => rounds;

        public IEnumerator<List<AttemptStep>> Round { get; } = rounds.All().GetEnumerator();

        /// <summary>Whether a step that does not wait has found one of its keys locked.</summary>
        public bool HasMetLock { get; set; }

        /// <summary>The proposal of the Decide command, or null until it is proposed.</summary>
        public GroupProposal? Decision { get; set; }
    }
}
