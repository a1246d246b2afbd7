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
/// A node's lock operations. Any node can propose a lock command. Waiting for a grant, describing a lock and watching a
/// lock require a local replica of the group that owns the lock, because the node learns of grants by applying them.
/// Callbacks run once, on a worker of the node, so they must be quick and must not throw. Thread-safe.
/// </summary>
public sealed class LockOperations
{
    /// <summary>
    /// A placeholder lock name for finding the group that owns the locks. Any name works, because all locks are stored
    /// in the single range of the system keyspace.
    /// </summary>
    public const string AnyName = "-";

    private readonly ReplicaRegistry _replicas;
    private readonly GroupCalls _calls;
    private readonly LockWaits _waits;
    private readonly ReadPath _reads;

    internal LockOperations(ReplicaRegistry replicas, GroupCalls calls, LockWaits waits, ReadPath reads) =>
        (_replicas, _calls, _waits, _reads) = (replicas, calls, waits, reads);

    /// <summary>Returns the group that owns the lock, or null if there is no cluster map yet.</summary>
    public GroupId? HomeOf(string name) => _replicas.View.Map?.Resolve(KeyspaceId.System, LockKeys.KeyOf(name))?.Group;

    /// <summary>
    /// Whether this node has a running replica of the lock's group, and so can wait for, describe and watch the lock.
    /// </summary>
    public bool IsHere(string name) => HomeOf(name) is { } home && _replicas.View.Find(home) is { StoppedReason: null };

    /// <summary>The removals of fencing tokens that this node's replica of the locks' group is waiting for.</summary>
    internal IReadOnlyList<PendingRemoval> PendingRemovals =>
        HomeOf(AnyName) is { } home && _replicas.View.Find(home) is { StoppedReason: null, Machine: { } machine }
            ? machine.Locks.Removals : [];

    /// <summary>
    /// Requests a lock by making a claim. The callback runs when the lock is acquired, when the lock is busy and the
    /// caller chose not to wait, or when the claim is removed from the queue. It receives an error if the claim was not
    /// made or its outcome is unknown, and the same claim may then be retried. The deadline applies only to making the
    /// claim, which then waits for as long as its lease lives.
    /// </summary>
    /// <returns>The wait, or null if the callback has already been called with an error.</returns>
    public LockWait? Acquire(LockAcquisition acquisition, MonotonicTime deadline,
        Action<LockClaimResult, NodeError?> completed)
    {
        ArgumentNullException.ThrowIfNull(acquisition);
        ArgumentNullException.ThrowIfNull(completed);
        if (Validate(acquisition, out var home) is { } error)
        {
            completed(default, error);
            return null;
        }
        var wait = _waits.Add(home, acquisition.Lock, acquisition.Lease.Value, completed);
        _calls.For(home).CallForClient(home, CommandFor(acquisition), deadline, CallRetry.UntilAnswered,
            (index, result, failure) =>
        {
            failure ??= LockErrors.OfClaim(result, acquisition.Lock);
            if (failure is not null)
                wait.Complete(default, SessionErrors.Explain(failure, acquisition.Session, home,
                    $"key = {Location(acquisition.Lock)}, or omit write_id"));
            else if (acquisition.TimeLimit == LockWaitMode.OnlyIfFree && result.QueuePosition > 0)
                wait.Complete(new LockClaimResult(LockOutcome.Waiting), null);
            else wait.Claimed(index, result);
        });
        return wait;
    }

    /// <summary>Releases a lock. The callback receives whether the token was still holding the lock.</summary>
    public void Release(string name, ulong token, MonotonicTime deadline, Action<bool, NodeError?> completed) =>
        Call(name, new GroupCommand { ReleaseLock = new ReleaseLock { Lock = name, Token = token } }, deadline,
            (result, error) => completed(result.HasChanged, error));

    /// <summary>
    /// Removes a waiting claim from the queue. The callback receives the token if the claim already holds the lock, and
    /// otherwise NotHeld.
    /// </summary>
    public void Withdraw(string name, LeaseId lease, MonotonicTime deadline,
        Action<LockClaimResult, NodeError?> completed) =>
        Call(name, new GroupCommand
        {
            WithdrawClaim = new WithdrawClaim { Lock = name, Lease = lease.Value },
        }, deadline, (result, error) =>
            completed(result.Token != 0
                ? new LockClaimResult(LockOutcome.Held, result.Token) : new LockClaimResult(LockOutcome.NotHeld),
                error));

    /// <summary>Replaces the value that the lock's holder publishes.</summary>
    /// <param name="name">The name of the lock.</param>
    /// <param name="token">The holder's fencing token.</param>
    /// <param name="number">The sequence number of the holder's value, starting at 1. A number that is not greater than
    /// the previous number marks a duplicate, which changes nothing. With 0, duplicates are not detected, so the call
    /// fails instead of retrying if its outcome is unknown.</param>
    /// <param name="value">The new value, at most <see cref="LockLimits.ValueBytesMax"/> bytes.</param>
    /// <param name="deadline">The time at which retries stop.</param>
    /// <param name="completed">Receives null on success, and otherwise the error.</param>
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

    /// <summary>Describes a lock. The read is linearizable.</summary>
    /// <exception cref="NodeException">The name is invalid, or this node cannot serve the read now.</exception>
    public async ValueTask<LockDescription> DescribeAsync(string name, int waitingMax,
        CancellationToken cancellationToken)
    {
        if (ValidateLocal(name, out var home) is { } error) throw new NodeException(error);
        return await ReadCurrentAsync(home,
            machine => LockDescription.Of(name, home, machine.Locks.Find(name), waitingMax), cancellationToken);
    }

    /// <summary>Describes the first locks that match, in order of name. The read is linearizable.</summary>
    /// <param name="matches">Runs on an apply worker, so it must be quick.</param>
    /// <exception cref="NodeException">This node has no replica of the locks' group, or it has no leader.</exception>
    public async ValueTask<List<LockDescription>> ListAsync(Func<string, bool> matches, int limit, int waitingMax,
        CancellationToken cancellationToken)
    {
        if (ValidateLocal(AnyName, out var home) is { } error) throw new NodeException(error);
        return await ReadCurrentAsync(home,
            machine => machine.Locks.All.Where(record => matches(record.Name)).Take(limit)
                .Select(record => LockDescription.Of(record.Name, home, record, waitingMax)).ToList(),
            cancellationToken);
    }

    /// <summary>
    /// Calls back, on a worker, after each change of the lock's holder or value that this node applies, until
    /// the watch is disposed. It also calls back when the replica stops or lags, and describing the lock then fails.
    /// </summary>
    /// <exception cref="NodeException">The name is invalid, or this node has no replica of the lock's
    /// group.</exception>
    public LockChangeSubscription Watch(string name, Action changed)
    {
        ArgumentNullException.ThrowIfNull(changed);
        return ValidateLocal(name, out var home) is { } error
            ? throw new NodeException(error) : _waits.Watch(home, name, changed);
    }

    /// <summary>
    /// Lists the locks that each lease holds or waits for, and omits leases without any. The read is linearizable.
    /// </summary>
    /// <exception cref="NodeException">This node has no replica of the group, or the group has no leader.</exception>
    internal ValueTask<List<LocksOfLease>> ClaimsAsync(GroupId home, IReadOnlyList<ulong> leases,
        CancellationToken cancellationToken) =>
        _reads.InspectAsync(home, LinearizableAt(home),
            (machine, _) => leases.Where(machine.Locks.HasClaim).Select(lease => new LocksOfLease(new LeaseId(lease),
                machine.Leases.Find(new LeaseId(lease))?.Granter ?? 0, machine.Locks.ClaimsOf(lease))).ToList(),
            cancellationToken);

    private async ValueTask<T> ReadCurrentAsync<T>(GroupId home, Func<GroupStateMachine, T> read,
        CancellationToken cancellationToken)
    {
        var (refusal, result) = await _reads.InspectAsync(home, LinearizableAt(home),
            (machine, _) => (OutdatedCluster.RefusalIn(machine.Role), read(machine)), cancellationToken);
        return refusal is null ? result : throw new NodeException(refusal);
    }

    private ReadConsistency LinearizableAt(GroupId home) =>
        _replicas.View.Find(home) is { View.IsLeader: true } ? ReadConsistency.Linearizable : ReadConsistency.Follower;

    private void Call(string name, GroupCommand command, MonotonicTime deadline,
        Action<CommandResult, NodeError?> completed, CallRetry retry = CallRetry.UntilAnswered)
    {
        if (Validate(name, out var home) is { } error) completed(default, error);
        else
            _calls.For(home).CallForClient(home, command, deadline, retry,
                (_, result, failure) => completed(result, failure ?? LockErrors.OfChange(result, name)));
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
            + $"belongs to group {home}; nothing changed. Use a lease from Lease.Grant with "
            + $"near_key = {Location(acquisition.Lock)}");
    }

    /// <summary>The key and the keyspace that select the lock's group in a request, for use in an error.</summary>
    private static string Location(string name) => $"\"{LockKeys.Prefix}{name}\" and keyspace = \"system\"";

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
            Waiting = (LockWaiting)acquisition.TimeLimit,
            SessionGroup = acquisition.Session.Group.Value, SessionIndex = acquisition.Session.Index,
            Sequence = acquisition.Sequence, LowestAwaited = acquisition.LowestAwaited,
        },
    };
}
