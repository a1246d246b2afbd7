using KvStore.Node.Apply;
using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Disk;
using KvStore.Node.Locks;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Node.Transactions.Turns;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.Node.Writes;

/// <summary>
/// The first stage of a write, on the caller's thread: it registers the fences and leases that the batch names, and
/// rejects the batch or adds it to the group's queue. The later stages are:
/// <list type="number">
/// <item><see cref="ProposalQueue.Fold"/>: the group's loop combines the waiting batches into one entry.</item>
/// <item><see cref="ReplicaDriver.Gather"/>: the entry goes to the followers and to the WAL at the same time.</item>
/// <item>
/// <see cref="WalWriter"/>: one sync covers all groups of the node, and <see cref="ReplicaDriver.Durable"/> records it.
/// The entry is committed when a majority has it on disk.
/// </item>
/// <item>
/// <see cref="ReplicaApplier"/>: <see cref="GroupStateMachine.Apply"/> executes each command with a
/// <see cref="CommandExecutor"/>, and publishes the writes.
/// </item>
/// <item><see cref="WriteBatch.Applied"/>: the caller receives the results.</item>
/// </list>
/// A transaction that spans groups goes to the <see cref="Coordinator"/> instead of the queue, and so does a command
/// whose index entries lie in other groups.
/// </summary>
internal sealed class WritePath(NodeOptions options, NodeBudgets budgets, ReplicaRegistry replicas, WalWriter wal,
    GroupCalls calls, TransactionDispatcher transactions, HandOffWriteRetrier moving,
    NodeFailure failure, ITimeSource time, Func<bool> isStopping)
{
    private readonly FenceRegistrations _fences = new(() => replicas.View, calls, time);

    /// <summary>Takes a batch, whose callbacks report the outcome, possibly before this method returns.</summary>
    public void Propose(WriteBatch batch)
    {
        Invariant.That(batch.Commands.Count > 0, "only validated commands are proposed");
        try
        {
            if (batch.Commands is { UsesTurn: true, Count: 1 } && batch is not (HotKeyCommit or RetriedBatch))
                transactions.Turns.Commit(batch, Propose);
            else if (batch.Commands.Fences is { } fences) RegisterFences(batch, fences, registered: 0);
            else Enqueue(batch);
        }
        catch (Exception e) when (RequestFailures.IsConfined(e))
        {
            batch.Failed(failure.Requests.Report("write", NodeError.Unexpected(e, outcomeUnknown: true)));
        }
    }

    /// <summary>
    /// Gives a batch its results, after running the commands that need a coordinator for their index entries.
    /// </summary>
    public void Answer(WriteBatch batch, CommandResult[] results)
    {
        if (!Array.Exists(results, result => result.Status == CommandStatus.NeedsCoordinator)) batch.Applied(results);
        else if (results.Length > 1) Split(batch, results);
        else
        {
            batch.Plan = WritePlan.Coordinated;
            WorkerOf(batch).Post(() => Propose(batch));
        }
    }

    /// <summary>
    /// Proposes a command to a group, wherever it is led. The callback is called once, on a worker of the node, with
    /// the entry's index and the result or with an error. It must be quick and must not throw.
    /// </summary>
    public void Propose(GroupId group, GroupCommand command, MonotonicTime deadline, CallRetry retry,
        Action<LogIndex, CommandResult, NodeError?> completed)
    {
        if (RefusalOfCommands() is { } refusal) completed(LogIndex.None, default, refusal);
        else calls.For(group).Call(group, command, deadline, retry, completed);
    }

    /// <summary>Proposes a command for a client that can try another node, so an isolated node fails it.</summary>
    internal void ProposeForClient(GroupId group, GroupCommand command, MonotonicTime deadline, CallRetry retry,
        Action<LogIndex, CommandResult, NodeError?> completed)
    {
        if (RefusalOfCommands() is { } refusal) completed(LogIndex.None, default, refusal);
        else calls.For(group).CallForClient(group, command, deadline, retry, completed);
    }

    private NodeError? RefusalOfCommands() => failure.Exception is not null
        ? failure.AsError() with { OutcomeUnknown = false }
        : isStopping() ? NodeError.Stopping : null;

    /// <summary>
    /// Proposes a change of the cluster map if this node leads the meta group. Only that leader knows whether all nodes
    /// can apply the change. The callback is called as for any other command.
    /// </summary>
    public void ChangeMap(ChangeClusterMap change, MonotonicTime deadline, Action<CommandResult, NodeError?> completed)
    {
        if (ValidateLeader(GroupId.Meta, out var replica) is { } error)
        {
            completed(default, error);
            return;
        }
        var proposal = new GroupProposal(new GroupCommand { ChangeClusterMap = change }, deadline,
            (_, result, refusal) => completed(result, refusal));
        replica!.Loop.Post(LoopInput.Propose(replica, proposal));
    }

    /// <summary>Opens a client session in a group. The callback gets the session's index, or an error.</summary>
    public void OpenSession(GroupId group, MonotonicTime deadline, Action<LogIndex, NodeError?> completed,
        uint user = 0)
    {
        if (ValidateLeader(group, out var replica) is { } error)
        {
            completed(LogIndex.None, error);
            return;
        }
        var command = new GroupCommand
        {
            OpenSession = new OpenSession
            {
                TimeToLiveUs = (ulong)options.SessionTimeToLive.TotalMicroseconds,
                TableBytesMax = (ulong)budgets.LimitOf(group, options.SessionBytesMax), User = user,
            },
        };
        var proposal = new GroupProposal(command, deadline, (_, result, refusal) =>
        {
            if (refusal is null && result.Status != CommandStatus.Ok)
                refusal = new NodeError(NodeErrorCode.Internal,
                    $"the client session could not be opened: {result.Status}");
            completed(refusal is null ? new LogIndex(result.Id) : LogIndex.None, refusal);
        });
        replica!.Loop.Post(LoopInput.Propose(replica, proposal));
    }

    /// <summary>
    /// Registers each write fence that the group does not know yet, once per fence, so that the group can check the
    /// fence when it applies the batch.
    /// </summary>
    private void RegisterFences(WriteBatch batch, IReadOnlyList<WriteFence> fences, int registered)
    {
        var replica = replicas.View.Map?.Find(batch.Commands.Route.Range) is { } range
            ? replicas.View.Find(range.Group) : null;
        if (replica is null || !replica.View.IsLeader || registered == fences.Count
            || _fences.FindUnknown(replica, fences) is not { } fence)
        {
            Enqueue(batch);
            return;
        }
        batch.BeginsToWait();
        _fences.Register(replica, fence, error =>
        {
            if (error is null) RegisterFences(batch, fences, registered + 1);
            else batch.Failed(error);
        });
    }

    private void Enqueue(WriteBatch batch)
    {
        if (moving.TryHold(batch)) return;
        if (Admit(batch, out var replica, out var plan) is { } error) batch.Failed(error);
        else if (SoleCopyProbe.IsNeeded(replica!, options)) ProbeAndFollow(plan, batch, replica!);
        else Follow(plan, batch, replica!);
    }

    private void ProbeAndFollow(WritePlan plan, WriteBatch batch, GroupReplica replica)
    {
        var check = SoleCopyProbe.CheckAsync(replica, batch.Commands);
        if (check.IsCompletedSuccessfully) FollowUnlessRefused(check.Result, plan, batch, replica);
        else FollowAfter(check, plan, batch, replica);
    }

    private void FollowAfter(ValueTask<NodeError?> check, WritePlan plan, WriteBatch batch, GroupReplica replica)
    {
        batch.BeginsToWait();
        _ = SoleCopyProbe.ReportAsync(check,
            refusal => calls.For(replica.Group).Post(() => FollowUnlessRefused(refusal, plan, batch, replica)));
    }

    private void FollowUnlessRefused(NodeError? refusal, WritePlan plan, WriteBatch batch, GroupReplica replica)
    {
        if (refusal is null)
        {
            Follow(plan, batch, replica);
            return;
        }

        replica.Unqueue(batch);
        batch.Failed(refusal);
    }

    /// <summary>Reserves space for the batch and plans it, or returns an error and keeps nothing reserved.</summary>
    private NodeError? Admit(WriteBatch batch, out GroupReplica? replica, out WritePlan plan)
    {
        (replica, plan) = (null, default);
        var isQueued = false;
        try
        {
            if (ValidateAndReserve(batch, out replica) is { } error) return error;
            isQueued = true;
            plan = batch.Plan ?? WritePlanner.Choose(batch, replica!);
            return null;
        }
        catch (Exception e) when (RequestFailures.IsConfined(e))
        {
            if (isQueued) replica!.ReleaseQueueSpace(batch);
            batch.ReleaseDeletion();
            return failure.Requests.Report("write", NodeError.Unexpected(e, outcomeUnknown: false));
        }
    }

    private void Follow(WritePlan plan, WriteBatch batch, GroupReplica replica)
    {
        if (plan == WritePlan.Coordinated && batch.Commands.Count > 1)
        {
            replica.Unqueue(batch);
            Split(batch, results: []);
        }
        else if ((batch.Commands.AcrossRanges || plan != WritePlan.Proposed)
            && transactions.TryCoordinate(batch, replica, plan))
            return;
        else if (batch.Commands.Leases is { } leases && Unknown(leases, replica) is { Count: > 0 } unknown)
        {
            batch.BeginsToWait();
            AdmitLeases(batch, replica, unknown);
        }
        else replica.Loop.Post(LoopInput.Propose(replica, batch));
    }

    /// <summary>Runs the commands that have no result yet separately, because each needs its own Decide.</summary>
    private void Split(WriteBatch batch, CommandResult[] results)
    {
        var worker = WorkerOf(batch);
        worker.Post(new SplitBatch(batch, results, worker, Propose).RunWave);
    }

    private GroupCalls WorkerOf(WriteBatch batch) =>
        calls.For(replicas.View.Map?.Find(batch.Commands.Route.Range)?.Group ?? GroupId.Meta);

    private static List<LeaseId> Unknown(IReadOnlyList<LeaseId> leases, GroupReplica replica) =>
        [.. leases.Where(lease => replica.Machine is not { } machine || !machine.Leases.Knows(lease))];

    private void AdmitLeases(WriteBatch batch, GroupReplica replica, List<LeaseId> unknown) =>
        transactions.Of(replica.Group).Leases.Admit(replica.Group, unknown, batch.Deadline, error =>
    {
        if (error is null)
        {
            replica.Loop.Post(LoopInput.Propose(replica, batch));
            return;
        }
        replica.Unqueue(batch);
        batch.Failed(error);
    });

    /// <summary>
    /// Returns why the batch is rejected. If it returns null, it has reserved space for the batch in the group's queue,
    /// which <see cref="GroupReplica.Unqueue"/> must release.
    /// </summary>
    private NodeError? ValidateAndReserve(WriteBatch batch, out GroupReplica? replica)
    {
        replica = null;
        var route = batch.Commands.Route;
        if (replicas.View.Map is not { } map)
            return new NodeError(NodeErrorCode.Unavailable, "this node has no cluster map yet")
            {
                RetryAfter = TimeSpan.FromMilliseconds(100),
            };
        if (map.CheckMinimum() is { } early) return early;
        if (map.Find(route.Range) is not { } range) return RangeOwnershipErrors.Unknown(map, route);
        if (range.Keyspace.IsIndex)
            return new(NodeErrorCode.InvalidArgument, new Refusal(RefusalCode.WriteToIndex, range.Id).Message);
        if (RangeOwnershipErrors.HasMoved(range, route)) return RangeOwnershipErrors.Replaced(map, route, range);
        if (ValidateLeader(range.Group, out replica) is { } refusal) return refusal;
        if (wal.Disk is var disk && !DiskReserveRules.Permits(disk, batch.Commands))
            return LogGrowthLimiter.Error(options.Id, disk);
        if (replica!.Machine is not { } machine) return replica.NotLeaderError();
        if (machine.Reconciliation.BlocksRequests) return replica.ReconcilingError();
        var owned = machine.Owned.Find(route.Range);
        if (owned is null || owned.Descriptor.Epoch != route.Epoch)
            return RangeOwnershipErrors.Refusal(replica, owned, route, map);
        if (batch.Deadline < time.Now)
            return new NodeError(NodeErrorCode.DeadlineExceeded, "the deadline passed before the write was proposed");
        if (ResultAdmission.Check(replica, owned, batch.Commands, options.Memory) is { } unfit) return unfit;
        if (LostKeyAdmission.Check(replica, machine, owned, batch.Commands) is { } unreadable) return unreadable;
        if (replica.Deletions.Admit(replica, owned, batch, time) is { } tooLarge) return tooLarge;
        var queueBytesMax = budgets.LimitOf(replica.Group, options.QueueBytesMax);
        return replica.TryQueue(batch, queueBytesMax)
            ? null
            : new NodeError(NodeErrorCode.ResourceExhausted,
                $"group {replica.Group} is overloaded: its write queue has reached the limit of "
                + $"{queueBytesMax} bytes; try again later")
            {
                RetryAfter = TimeSpan.FromMilliseconds(100),
            };
    }

    /// <summary>Returns why this node cannot propose to the group now, or null if it can.</summary>
    private NodeError? ValidateLeader(GroupId group, out GroupReplica? replica)
    {
        replica = replicas.View.Find(group);
        if (failure.Exception is not null) return failure.AsError() with { OutcomeUnknown = false };
        if (isStopping()) return NodeError.Stopping with { LeaderNode = replica?.View.Leader ?? NodeId.None };
        if (replica is null)
            return new NodeError(NodeErrorCode.NotLeader, $"this node has no replica of group {group}")
            {
                LeaderNode = replicas.SomeNodeOf(group),
            };
        if (replica.StoppedReason is not null) return replica.StoppedError();
        return replica.View.IsLeader ? null : replica.NotLeaderError();
    }
}
