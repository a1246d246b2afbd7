using KvStore.Node.Calls;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Locks;

/// <summary>
/// What a node does about locks for its callers. Any node proposes; to wait for a grant, to describe and to watch a
/// lock takes a replica of the lock's home, which hears of grants by applying them. Callbacks run once, on a worker of
/// the node: they must be quick and must not throw. Thread-safe.
/// </summary>
public sealed class NodeLocks
{
    /// <summary>All locks are in the one range of the system keyspace, so any name finds their group.</summary>
    public const string AnyName = "-";

    private readonly ReplicaRegistry _replicas;
    private readonly GroupCalls _calls;
    private readonly LockWaits _waits;
    private readonly ReadPath _reads;

    internal NodeLocks(ReplicaRegistry replicas, GroupCalls calls, LockWaits waits, ReadPath reads) =>
        (_replicas, _calls, _waits, _reads) = (replicas, calls, waits, reads);

    /// <summary>The group that decides on the lock; null before there is a cluster map.</summary>
    public GroupId? HomeOf(string name) => _replicas.View.Map?.Resolve(KeyspaceId.System, LockKeys.KeyOf(name))?.Group;

    /// <summary>Whether this node can wait for the lock, describe and watch it.</summary>
    public bool IsHere(string name) => HomeOf(name) is { } home && _replicas.View.Find(home) is { StoppedReason: null };

    /// <summary>
    /// Claims a lock. Called back when the claim holds it, will not wait (any longer), or is taken out of the queue,
    /// and with an error when it was not made, or when whether it was is unknown: the same claim may then be made
    /// again. The deadline is for making the claim; it waits as long as its lease lives.
    /// </summary>
    /// <returns>Null: it has been answered already, as an error.</returns>
    public LockWait? Acquire(LockAcquisition acquisition, MonotonicTime deadline,
        Action<LockAnswer, NodeError?> completed)
    {
        ArgumentNullException.ThrowIfNull(acquisition);
        ArgumentNullException.ThrowIfNull(completed);
        if (Validate(acquisition, out var home) is { } error)
        {
            completed(default, error);
            return null;
        }
        var wait = _waits.Add(home, acquisition.Lock, acquisition.Lease.Value, completed);
        _calls.Call(home, CommandFor(acquisition), deadline, CallRetry.UntilAnswered,
            (index, result, failure) =>
        {
            failure ??= LockErrors.Of(result, acquisition.Lock);
            if (failure is not null) wait.Complete(default, failure);
            else if (acquisition.Patience == LockPatience.OnlyIfFree && result.QueuePosition > 0)
                wait.Complete(new LockAnswer(LockOutcome.Waiting), null);
            else wait.Claimed(index, result);
        });
        return wait;
    }

    /// <summary>Gives up a lock; the callback gets whether the token held it until now.</summary>
    public void Release(string name, ulong token, MonotonicTime deadline, Action<bool, NodeError?> completed) =>
        Call(name, new GroupCommand { ReleaseLock = new ReleaseLock { Lock = name, Token = token } }, deadline,
            (result, error) => completed(result.HasChanged, error));

    /// <summary>
    /// Takes a waiting claim out of the queue; the callback gets the token if it holds the lock instead, else NotHeld.
    /// </summary>
    public void Withdraw(string name, LeaseId lease, MonotonicTime deadline,
        Action<LockAnswer, NodeError?> completed) =>
        Call(name, new GroupCommand
        {
            WithdrawClaim = new WithdrawClaim { Lock = name, Lease = lease.Value },
        }, deadline, (result, error) =>
            completed(result.Token != 0
                ? new LockAnswer(LockOutcome.Held, result.Token) : new LockAnswer(LockOutcome.NotHeld), error));

    /// <summary>Replaces the value that the holder shows.</summary>
    /// <param name="name">The lock.</param>
    /// <param name="token">The holder's.</param>
    /// <param name="number">Which one of the holder's it is, from 1 on; one that is not greater than the last one has
    /// been shown before and changes nothing. 0: it is not counted, and fails when its outcome is unknown.</param>
    /// <param name="value">At most <see cref="LockLimits.ValueBytesMax"/> bytes.</param>
    /// <param name="deadline">Until when it is tried.</param>
    /// <param name="completed">Gets null when it is shown.</param>
    public void Proclaim(string name, ulong token, ulong number, ReadOnlyMemory<byte> value, MonotonicTime deadline,
        Action<NodeError?> completed)
    {
        if (CheckCounter("number", number) is { } refusal)
        {
            completed(refusal);
            return;
        }
        var command = new ProclaimValue
        {
            Lock = name, Token = token, Number = number, Value = Google.Protobuf.ByteString.CopyFrom(value.Span),
        };
        Call(name, new GroupCommand { ProclaimValue = command }, deadline, (_, error) => completed(error),
            number == 0 ? CallRetry.WhenRefused : CallRetry.UntilAnswered);
    }

    /// <summary>Linearizable.</summary>
    /// <exception cref="NodeException">The name is none, or it cannot be answered here and now.</exception>
    public async ValueTask<LockDescription> DescribeAsync(string name, int waitingMax,
        CancellationToken cancellationToken)
    {
        if (ValidateLocal(name, out var home) is { } error) throw new NodeException(error);
        var consistency = _replicas.View.Find(home)!.View.IsLeader
            ? ReadConsistency.Linearizable : ReadConsistency.Follower;
        return await _reads.InspectAsync(home, consistency,
            (machine, _) => LockDescription.Of(name, home, machine.Locks.Find(name), waitingMax), cancellationToken);
    }

    /// <summary>Describes the first locks that match, in order of name. The read is linearizable.</summary>
    /// <param name="matches">Runs on an apply worker, so it must be quick.</param>
    /// <exception cref="NodeException">This node has no replica of the locks' group, or it has no leader.</exception>
    public async ValueTask<List<LockDescription>> ListAsync(Func<string, bool> matches, int limit, int waitingMax,
        CancellationToken cancellationToken)
    {
        if (ValidateLocal(AnyName, out var home) is { } error) throw new NodeException(error);
        return await _reads.InspectAsync(home, LinearizableAt(home),
            (machine, _) => machine.Locks.All.Where(record => matches(record.Name)).Take(limit)
                .Select(record => LockDescription.Of(record.Name, home, record, waitingMax)).ToList(),
            cancellationToken);
    }

    /// <summary>
    /// Calls back, on an apply worker, after each change of the lock's holder or value that this node applies, until
    /// the watch is disposed.
    /// </summary>
    /// <exception cref="NodeException">The name is none, or this node has no replica of the lock's home.</exception>
    public LockWatch Watch(string name, Action changed)
    {
        ArgumentNullException.ThrowIfNull(changed);
        return ValidateLocal(name, out var home) is { } error
            ? throw new NodeException(error) : _waits.Watch(home, name, changed);
    }

    /// <summary>Whether this node's replica of the lock's home knows a leader, so that it hears of changes.</summary>
    /// <exception cref="NodeException">The name is none, or this node has no replica of the lock's home (any
    /// more).</exception>
    public bool HearsOf(string name) =>
        ValidateLocal(name, out var home) is { } error
            ? throw new NodeException(error) : _replicas.View.Find(home)!.View.Leader != NodeId.None;

    /// <summary>Reads the claims of those leases that have any. The read is linearizable.</summary>
    /// <exception cref="NodeException">This node has no replica of the group, or the group has no leader.</exception>
    internal ValueTask<List<LeaseClaims>> ClaimsAsync(GroupId home, IReadOnlyList<ulong> leases,
        CancellationToken cancellationToken) =>
        _reads.InspectAsync(home, LinearizableAt(home),
            (machine, _) => leases.Where(machine.Locks.HasClaim).Select(lease => new LeaseClaims(new LeaseId(lease),
                machine.Leases.Find(new LeaseId(lease))?.Granter ?? 0, machine.Locks.ClaimsOf(lease))).ToList(),
            cancellationToken);

    private ReadConsistency LinearizableAt(GroupId home) =>
        _replicas.View.Find(home) is { View.IsLeader: true } ? ReadConsistency.Linearizable : ReadConsistency.Follower;

    private void Call(string name, GroupCommand command, MonotonicTime deadline,
        Action<CommandResult, NodeError?> completed, CallRetry retry = CallRetry.UntilAnswered)
    {
        if (Validate(name, out var home) is { } error) completed(default, error);
        else
            _calls.Call(home, command, deadline, retry,
                (_, result, failure) => completed(result, failure ?? LockErrors.Of(result, name)));
    }

    private NodeError? Validate(LockAcquisition acquisition, out GroupId home)
    {
        if (ValidateLocal(acquisition.Lock, out home) is { } error) return error;
        if (CheckCounter("write_id.sequence", acquisition.Sequence) is { } refusal) return refusal;
        if (acquisition.Lease.IsNone)
            return new NodeError(NodeErrorCode.InvalidArgument,
                "lease: a lease is required to acquire a lock");
        if (acquisition.Value.Length > LockLimits.ValueBytesMax)
            return new NodeError(NodeErrorCode.InvalidArgument,
                $"value: {acquisition.Value.Length} bytes; the limit is {LockLimits.ValueBytesMax}");
        if (acquisition.Lease.Owner == home || _replicas.View.Map?.Find(acquisition.Lease.Owner) is null) return null;
        return new NodeError(NodeErrorCode.LeaseElsewhere,
            $"lease {acquisition.Lease} belongs to group {acquisition.Lease.Owner}, but lock '{acquisition.Lock}' "
            + $"belongs to group {home}: grant the lease near the lock");
    }

    private static NodeError? CheckCounter(string field, ulong value) => value <= CounterLimits.ValueMax
        ? null
        : new NodeError(NodeErrorCode.InvalidArgument, CounterLimits.Exceeded(field, value, CounterLimits.ValueMax));

    private NodeError? Validate(string name, out GroupId home)
    {
        home = default;
        if (LockLimits.ValidateName(name) is { } reason) return new NodeError(NodeErrorCode.InvalidArgument, reason);
        if (HomeOf(name) is not { } found)
            return new NodeError(NodeErrorCode.Unavailable, "this node has no cluster map yet")
            {
                RetryAfter = TimeSpan.FromMilliseconds(100),
            };
        home = found;
        return null;
    }

    private NodeError? ValidateLocal(string name, out GroupId home)
    {
        if (Validate(name, out home) is { } error) return error;
        if (_replicas.View.Find(home) is not { } replica)
            return new NodeError(NodeErrorCode.NotLeader, $"this node has no replica of group {home}")
            {
                LeaderNode = _replicas.SomeNodeOf(home),
            };
        return replica.StoppedReason is null ? null : replica.StoppedError();
    }

    private static GroupCommand CommandFor(LockAcquisition acquisition) => new()
    {
        AcquireLock = new AcquireLock
        {
            Lock = acquisition.Lock, Lease = acquisition.Lease.Value,
            Value = Google.Protobuf.ByteString.CopyFrom(acquisition.Value.Span),
            Waiting = (LockWaiting)acquisition.Patience,
            SessionGroup = acquisition.Session.Group.Value, SessionIndex = acquisition.Session.Index,
            Sequence = acquisition.Sequence, LowestAwaited = acquisition.LowestAwaited,
        },
    };
}
