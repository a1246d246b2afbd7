using KvStore.Node.Calls;
using KvStore.Node.Measures;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Transactions;

/// <summary>
/// Sends the idempotent commands of transactions. Callbacks run on the <see cref="GroupCalls"/> worker.
/// </summary>
internal sealed class Participants(Func<NodeView> view, GroupCalls calls, ITimeSource time)
{
    public void Call(GroupId group, GroupCommand command, MonotonicTime deadline,
        Action<CommandResult, NodeError?> completed) =>
        calls.Call(group, command, deadline, CallRetry.UntilAnswered, (_, result, error) => completed(result, error));

    /// <summary>
    /// Sends a command on a best-effort basis. If it is lost, a periodic retry, an outcome query or the expiry of the
    /// locks later has the same effect.
    /// </summary>
    public void Call(GroupId group, GroupCommand command, Action<CommandResult, NodeError?>? completed = null) =>
        Call(group, command, time.Now + KeyLockTimeouts.CallTimeout, completed ?? (static (_, _) => { }));

    /// <summary>
    /// Runs the steps of a round, and calls back when all have ended. An abort therefore never overtakes a Prepare.
    /// </summary>
    public void Run(List<AttemptStep> round, CrossRangeRequest request,
        Action<(AttemptStep Step, CommandResult Result, NodeError? Error)[]> completed)
    {
        var (left, sent, batch) = (round.Count, time.Now, request.Batch);
        var answers = new (AttemptStep, CommandResult, NodeError?)[left];
        foreach (var (i, step) in round.Index())
        {
            var part = step.Command.PreparePart;
            if (!step.IsPreview)
            {
                calls.Call(step.Group, step.Command, batch.Deadline, CallRetry.UntilAnswered, Answered);
                continue;
            }
            var preview = new PartPreview
            {
                GroupId = step.Group.Value, Part = part, Linearizable = request.Protocol == CommitProtocol.Read,
            };
            calls.Query(step.Group, new GroupQuery { Preview = preview }, batch.Deadline, Answered);

            void Answered(LogIndex index, CommandResult result, NodeError? error)
            {
                answers[i] = (step, result, error);
                if (--left > 0) return;
                if (step.IsPreview) batch.Stages.Apply += time.Now - sent;
                else if (part is null) batch.Stages.Replication += time.Now - sent;
                else batch.Stages.Add(StagesOf(step.Group, part, sent, result, error));
                completed(answers);
            }
        }
    }

    /// <summary>
    /// Waits for the write locks on the previewed keys, and reports whether all of them are unchanged. If so, the
    /// previews show one state, like the revisions of a snapshot. The result is null if a group did not answer soon.
    /// </summary>
    public void CheckUnchanged(AttemptRounds rounds, Action<bool?> completed)
    {
        var deadline = time.Now + calls.RoundTrips.Stretch(KeyLockTimeouts.AskAfter);
        var (left, areUnchanged, hasFailed) = (0, true, false);
        foreach (var (group, preview) in rounds.Previews)
        {
            foreach (var (share, revision) in preview.Part.Shares.Zip(preview.Result.Revisions))
            {
                var check = new GroupQuery { Route = share.Route, Since = revision };
                foreach (var use in AccessedKeys.AllOf(Transaction.Parser.ParseFrom(share.Transaction)))
                    check.Intervals.Add(SnapshotMessages.IntervalOf(use.Bounds));
                left++;
                calls.Query(group, check, deadline, (_, result, error) =>
                {
                    (areUnchanged, hasFailed) = (areUnchanged && result.Succeeded, hasFailed || error is not null);
                    if (--left == 0) completed(hasFailed ? null : areUnchanged);
                });
            }
        }
    }

    /// <summary>
    /// Returns how much of a completed Prepare call's duration was spent waiting for locks, and how much on
    /// replication.
    /// </summary>
    public CallStages StagesOf(GroupId group, PreparePart prepare, MonotonicTime sent, in CommandResult result,
        NodeError? error)
    {
        var elapsed = time.Now - sent;
        // A Prepare that has timed out has no response that reports its lock wait. Look up the blocking lock in this
        // node's replica of the group instead.
        if (error is { Code: NodeErrorCode.DeadlineExceeded } && FindConflict(group, prepare) is { } conflict)
            return new CallStages { LockWait = elapsed, Conflict = conflict };
        var stages = error is null && result.Status == CommandStatus.Ok
            ? PrepareWaitReporter.Read(result, new KeyspaceId(prepare.KeyspaceId)) : default;
        if (stages.LockWait > elapsed) stages.LockWait = elapsed;
        stages.Replication = elapsed - stages.LockWait;
        return stages;
    }

    /// <summary>
    /// Returns the caller's error for a Prepare that has failed. The error guarantees that the transaction had no
    /// effect. It names no leader or range, because the caller sent its request to the right node and must not change
    /// its route.
    /// </summary>
    public static NodeError Refusal(GroupId group, in CommandResult result, NodeError? error)
    {
        if (error is null && result.Status == CommandStatus.FailedPrecondition)
            return NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, $"group {group} refused the keys");
        var (code, reason) = (error, result.Status) switch
        {
            ({ Code: NodeErrorCode.DeadlineExceeded }, _) => (NodeErrorCode.DeadlineExceeded,
                "the deadline passed while they were locked by other transactions, or the group did not respond"),
            ({ Reason: NodeErrorReason.InternalError }, _) => (NodeErrorCode.Internal, error.Message),
            ({ } other, _) => (NodeErrorCode.Unavailable, other.Message),
            (_, CommandStatus.ResourceExhausted) => (NodeErrorCode.ResourceExhausted,
                NodeError.OfRefusal(NodeErrorCode.ResourceExhausted, result,
                    "its prepared transactions have reached their size limit").Message),
            (_, CommandStatus.EpochNotMatch) => (NodeErrorCode.Unavailable, "their range is moving or not created yet"),
            _ => (NodeErrorCode.Unavailable, $"it answered {result.Status}"),
        };
        return new NodeError(code, $"the keys in group {group} could not be locked, and nothing changed: {reason}")
        {
            Reason = error?.Reason ?? (result.Status == CommandStatus.ResourceExhausted
                ? (NodeErrorReason)result.NodeReason : NodeErrorReason.Other),
            RetryAfter = code == NodeErrorCode.DeadlineExceeded ? default : TimeSpan.FromMilliseconds(100),
        };
    }

    private LockConflict? FindConflict(GroupId group, PreparePart prepare)
    {
        if (view().Find(group)?.Machine?.Parts.Open is not { } open) return null;
        var (id, wanted) = (AttemptId.From(prepare.Attempt), KeyLocks.Of(prepare));
        return open.Conflicts(wanted, prepare.TakesOver).FirstOrDefault(part => part.Id != id) is { } holder
            ? LockConflict.Of(holder, wanted) : null;
    }
}
