using Grpc.Core;
using KvStore.Client.Internal.Operations;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Sessions;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Internal.Transport;
using KvStore.Client.Internal.Wire;
using KvStore.Protocol.V1;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal;

/// <summary>
/// Routes each attempt of an operation to a node, and decides whether to retry it after a failure. Thread-safe.
/// </summary>
internal sealed class Dispatcher
{
    public static readonly Failure Disposed = new(ErrorCode.Unavailable, "the client was disposed");

    /// <summary>
    /// The number of attempts that are retried immediately when a node redirects the operation. Later retries use
    /// backoff.
    /// </summary>
    private const int ImmediateRetriesMax = 2;

    /// <summary>
    /// The interval at which the cluster map is refreshed while operations wait for a leader. The backoff of an
    /// operation can grow longer than an election takes.
    /// </summary>
    private static readonly TimeSpan LeaderPollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The minimum time between two log messages about a node whose disk or memory is full. Such a node refuses every
    /// attempt of every write, so logging each refusal would flood the log.
    /// </summary>
    private static readonly TimeSpan LackOfSpaceLogInterval = TimeSpan.FromMinutes(1);

    private readonly TimeProvider _time;
    private readonly Backoff _backoff;
    private readonly SessionDirectory _sessions = new();
    private readonly RetryQueue _retries = new();
    private readonly KeyOrder _order;
    private readonly SessionOpener _opener;
    private readonly DeadlineTimer _deadlineTimer;
    private readonly long _leaderPollTicks;
    private readonly WriteIdSource _writeIds;
    private readonly List<Operation> _swept = [];
    private long _nextLackOfSpaceLog = long.MinValue;
    private volatile bool _disposed;

    /// <param name="shared">The dispatcher that owns the topology, or null if this one does.</param>
    public Dispatcher(ConnectionTable connections, TopologySource topology, KvClientOptions options, Backoff backoff,
        ILogger log, Dispatcher? shared = null, WriteIdSource writeIds = WriteIdSource.Sessions)
    {
        (_time, _backoff, _writeIds) = (options.TimeProvider, backoff, writeIds);
        Connections = connections;
        Topology = topology;
        Paths = new NodeRouteSelector(connections, topology);
        Nearest = shared?.Nearest ?? new NearestReplicas(connections, topology, _time);
        Completions = shared?.Completions ?? new CompletionQueue(log);
        Log = log;
        _leaderPollTicks = backoff.ToTicks(LeaderPollInterval);
        AttemptTimeout = options.AttemptTimeout;
        AttemptTicks = backoff.ToTicks(options.AttemptTimeout);
        UnaryAttemptMilliseconds = (uint)Math.Max(1, options.AttemptTimeout.TotalMilliseconds * 3);
        _order = new KeyOrder(Resume, backoff.ToTicks, _time);
        _opener = new SessionOpener(this, _sessions);
        _deadlineTimer = new DeadlineTimer(_time, Sweep);
        if (shared is not null) return;
        topology.Refreshed = OnRefreshed;
        topology.LeaderChanged = _retries.MakeAllDue;
    }

    public ConnectionTable Connections { get; }

    public TopologySource Topology { get; }

    public NodeRouteSelector Paths { get; }

    public NearestReplicas Nearest { get; }

    public KeyspaceDenials Denials => field ??= new(this);

    public ILogger Log { get; }

    public CompletionQueue Completions { get; }

    /// <summary>
    /// How long a node may be unresponsive before an operation may be sent to another node, in timestamp ticks.
    /// </summary>
    public long AttemptTicks { get; }

    public TimeSpan AttemptTimeout { get; }

    public uint UnaryAttemptMilliseconds { get; }

    public TimeProvider Time => _time;

    public bool IsDisposed => _disposed;

    public long Now => _time.GetTimestamp();

    public TimeSpan Elapsed(long since) => _time.GetElapsedTime(since);

    /// <summary>
    /// The most recent failure of any operation that a node refused because its disk or memory was full.
    /// </summary>
    public Failure? LastLackOfSpace { get; private set; }

    public long DeadlineAfter(TimeSpan timeout) => Now + _backoff.ToTicks(timeout);

    public uint MillisecondsUntil(long deadline, long now) =>
        (uint)Math.Clamp((deadline - now) * 1000 / _time.TimestampFrequency, 1, uint.MaxValue);

    public TimeSpan Pause(int attempts) => _backoff.After(attempts);

    /// <summary>The pause after a failed attempt: the backoff, or the longer time that the node asks for.</summary>
    public TimeSpan Pause(int attempts, Failure failure) =>
        Pause(attempts) is var pause && pause >= failure.RetryAfter ? pause : failure.RetryAfter;

    /// <summary>Waits before the next attempt of a retry loop, but not beyond the loop's deadline.</summary>
    public Task PauseAsync(int attempts, Failure failure, long? deadline, CancellationToken cancellationToken)
    {
        var pause = Pause(attempts, failure);
        var left = deadline is { } end ? TimeSpan.FromMilliseconds(MillisecondsUntil(end, Now) + 1.0) : pause;
        return Task.Delay(left < pause ? left : pause, _time, cancellationToken);
    }

    /// <summary>Creates a dispatcher that shares this one's routing state, and sends every call to one node.</summary>
    public Dispatcher ForRequest(CallInvoker node, KvClientOptions options, WriteIdSource writeIds)
    {
        var view = new Dispatcher(new ConnectionTable(create: null), Topology, options, _backoff, Log, this, writeIds);
        // The address is never dialled. It appears only in error messages.
        view.Connections.Only = new NodeConnection("this node", node, channel: null,
            new Reachability(isEndpoint: true, _time), _backoff, KvTransport.Unary, view);
        return view;
    }

    /// <summary>Starts a new operation and takes ownership of it.</summary>
    public void Submit(Operation operation)
    {
        // The client of a single HTTP request awaits each of its calls.
        if (!operation.IsOrdered || Connections.Only is not null || _order.TryEnter(operation)) Dispatch(operation);
        _deadlineTimer.EnsureRunning();
    }

    /// <summary>
    /// Fills a list with the operations that follow a write in its batch (see <see cref="KeyOrder"/>), and prepares
    /// them for the same attempt. The caller takes ownership of them.
    /// </summary>
    public void TakeRiders(Operation first, RiderLimits limits, string address, List<Operation> riders)
    {
        if (first is not { IsWrite: true, Order: not null }) return;
        _order.TakeRiders(first, limits, riders);
        foreach (var rider in riders)
        {
            if (!rider.IsWrite) LoggedRead.Begin(rider);
            rider.Route = first.Route;
            rider.Node = first.Node;
            rider.Relay = first.Relay;
            rider.Session = first.Session;
            rider.Telemetry?.Attempt(address);
        }
    }

    public void Answered(Operation operation, ReadOnlySpan<byte> answer)
    {
        operation.Window?.Answered(operation);
        if (!operation.TryClaim())
        {
            operation.Release();
            return;
        }
        try
        {
            OperationWire.ReadAnswer(operation, answer);
        }
        catch (FormatException e)
        {
            operation.Error =
                new KvInternalException(e.Message, operation.IsWrite ? KvOutcome.Unknown : KvOutcome.NotApplied, e);
        }
        Completions.Add(operation);
    }

    public void Answered<T>(Operation operation, T answer, Action<Operation, T> take)
    {
        operation.Window?.Answered(operation);
        if (!operation.TryClaim())
        {
            operation.Release();
            return;
        }
        take(operation, answer);
        Completions.Add(operation);
    }

    public void Expire(Operation operation, TimeoutPhase phase) =>
        Finish(operation, phase, static (o, p) => FailureTranslation.Expired(o, p));

    /// <summary>
    /// Whether the current cluster map routes the operation to a different connection, or has lost its keyspace. Also
    /// starts a refresh of the map, and a check of the unresponsive node.
    /// </summary>
    public bool IsRoutedElsewhere(Operation operation, NodeConnection connection)
    {
        _ = Topology.RefreshAsync();
        _ = connection.Stalls?.CheckAsync();
        return Locate(operation, operation.Attempts + 1) is { } place
            ? !ReferenceEquals(place.Connection, connection) : !Topology.Current.HasKeyspace(operation.Keyspace);
    }

    /// <summary>Whether the operation's range or its leader has changed since the operation was routed.</summary>
    public bool HasOutdatedRoute(Operation operation) => RouteOf(operation) is { } route
        && (route.RangeId != operation.Route!.RangeId || route.Epoch != operation.Route.Epoch
            || (!operation.FromAnyReplica && route.Group.Leader != operation.Node));

    /// <summary> Retries or fails an operation after a failed attempt. Takes ownership of the operation. </summary>
    public void OnFailure(Operation operation, Failure failure)
    {
        operation.Window?.Failed(operation, failure);
        failure = Denials.Confirm(failure, operation.Route, ref operation.Lookup);
        // Record whether this attempt may have applied the write. An attempt that failed with SessionExpired was never
        // applied, although the node reports an unknown outcome for it. The node does so only because it cannot know
        // about earlier attempts, and MayBeApplied already accounts for those.
        operation.MayBeApplied |=
            failure.OutcomeUnknown && operation.IsWrite && failure.Code != ErrorCode.SessionExpired;
        operation.LastFailure = failure.After(operation.LastFailure);
        operation.Relay?.AttemptFailed(failure);
        operation.Relay = null;
        if (failure.LacksSpace)
        {
            LastLackOfSpace = failure;
            var due = Interlocked.Read(ref _nextLackOfSpaceLog);
            if (Now >= due && due
                == Interlocked.CompareExchange(ref _nextLackOfSpaceLog, DeadlineAfter(LackOfSpaceLogInterval), due))
                Internal.Log.LackOfSpace(Log, failure.Message);
        }
        failure = Topology.NoteRefusal(failure);
        if (operation.IsClaimed)
        {
            operation.Release();
            return;
        }
        operation.Telemetry?.Failed(failure);
        // Only a retry of the same transaction can return what an earlier attempt has read before the later writes.
        if (operation.IsLoggedRead && !_disposed && !(operation.MayBeApplied && failure.IsTransient))
        {
            LoggedRead.Undo(operation);
            Retry(operation, Pause(operation.Attempts));
            return;
        }
        // The session has stored the refusal, and would repeat it even after the cluster has opened.
        if (failure.Reason == KvErrorReason.Standby && !operation.MayBeApplied) operation.DropSession();
        switch (failure.Code)
        {
            case var _ when operation.MayBeApplied && _writeIds == WriteIdSource.None:
            case var _ when operation.LastFailure.KeepsFailingNodes:
            case var _ when Connections.NeedsAnotherNode(failure):
            case var _ when failure.NeedsLostKey:
                Fail(operation, failure);
                break;
            case ErrorCode.EpochNotMatch or ErrorCode.NotLeader when !failure.Denied:
                Learn(operation, failure);
                Retry(operation,
                    operation.Attempts < ImmediateRetriesMax && (failure.Range is not null || failure.LeaderNode != 0)
                        ? TimeSpan.Zero : Pause(operation.Attempts));
                break;
            case ErrorCode.ResourceExhausted when operation.FailsWithoutSpace && failure.LacksSpace:
                Fail(operation, failure);
                break;
            case ErrorCode.Unavailable or ErrorCode.DeadlineExceeded when !_disposed:
                _ = Topology.RefreshAsync();
                Retry(operation, Pause(operation.Attempts, failure));
                break;
            case ErrorCode.FailedPrecondition when Topology.IsFromOutdatedMap(failure):
            case var _ when failure.IsTransient && !_disposed:
                Retry(operation, Pause(operation.Attempts, failure));
                break;
            case ErrorCode.SessionExpired when operation.Session is { } session:
                if (_sessions.Forget(session)) Internal.Log.SessionExpired(Log, session.Group, session.Index);
                if (operation.MayBeApplied)
                {
                    Fail(operation, failure with { OutcomeUnknown = true });
                    break;
                }
                operation.DropSession();
                Retry(operation, operation.Attempts < ImmediateRetriesMax ? TimeSpan.Zero : Pause(operation.Attempts));
                break;
            default:
                Fail(operation, failure);
                break;
        }
    }

    /// <summary>
    /// Returns the node for a request to a range: the leader, or the nearest replica for reads that allow it. Returns 0
    /// if the node is not known. A replica is added to <paramref name="tried"/>.
    /// </summary>
    public ulong NodeFor(RangeRoute route, ReplicaChoice choice, ref TriedReplicas tried)
    {
        if (choice != ReplicaChoice.Any) return route.Group.Leader;

        var node = Nearest.NodeFor(route.Group, tried);
        tried.Add(node);
        return node;
    }

    public void Close()
    {
        _disposed = true;
        _deadlineTimer.Dispose();
        Topology.StayOnStandby();
        foreach (var connection in Connections.Made) connection.Close();
        var left = new List<Operation>();
        _sessions.TakeExpired(long.MaxValue, left);
        _retries.TakeExpired(long.MaxValue, left);
        _order.TakeExpired(long.MaxValue, left);
        foreach (var operation in left) Fail(operation, Disposed);
        Completions.DrainElsewhere();
    }

    public void Dispatch(Operation operation)
    {
        if (operation.Place == LinePlace.Taken && !_disposed && !_order.TryRetry(operation)) return;
        if (!SizeLimits.AreOrdinary(operation) && operation.Sequence == 0 && !_disposed && !Fits(operation)) return;
        if (operation.Sequence != 0 || !operation.IsWrite || _disposed)
        {
            Send(operation, RouteOf(operation));
            return;
        }
        if (RouteOf(operation) is not { } route)
        {
            WaitForMap(operation);
            return;
        }
        switch (_writeIds == WriteIdSource.Sessions
            ? _sessions.Assign(operation, route.Group.GroupId) : SessionLookup.Assigned)
        {
            case SessionLookup.Assigned: Send(operation, route); break;
            case SessionLookup.CallerMustOpen: _opener.Open(route, operation.Keyspace, operation.Key); break;
        }
    }

    /// <summary>
    /// Whether the operation is within the size limits. If it is too large, it waits for newer cluster maps, whose
    /// limits may be higher, and fails if they do not allow it either.
    /// </summary>
    private bool Fits(Operation operation)
    {
        var limits = Topology.LimitsOf(operation.Keyspace);
        if ((limits ?? SizeLimits.Ordinary).Refusal(operation) is not { } refusal) return true;
        if (limits is null || !Topology.MayRefuseAfter(operation.MapsAwaited)) WaitForMap(operation);
        else Fail(operation, new Failure(ErrorCode.InvalidArgument, refusal));
        return false;
    }

    private void Resume(Operation operation, bool mayDispatch)
    {
        if (mayDispatch || _disposed) Dispatch(operation);
        else _retries.Add(operation, dueAt: long.MinValue);
        _deadlineTimer.EnsureRunning();
    }

    private void Send(Operation operation, RangeRoute? route)
    {
        if (_disposed)
        {
            Fail(operation, Disposed);
            return;
        }
        if (Locate(operation, route, operation.Attempts) is not { } place)
        {
            // A replica without a path counts as tried, so that the read does not stay with it.
            if (route is not null && operation.FromAnyReplica)
                operation.Tried.Add(Nearest.NodeFor(route.Group, operation.Tried));
            WaitForMap(operation);
            return;
        }
        if (operation.ClusterId is { Length: > 0 } required && required != Topology.Current.ClusterId)
        {
            Fail(operation, new Failure(ErrorCode.SessionExpired, "a standby cluster has taken over"));
            return;
        }
        if (operation.FromAnyReplica) operation.Tried.Add(place.Node);
        operation.Telemetry?.Attempt(place.Connection.Address);
        if (place.Connection.BackoffFailure is { } failure)
        {
            OnFailure(operation, failure with { OutcomeUnknown = false });
            return;
        }
        if (operation.LeavesUnit && place.Route.IsShardedByPrefix)
        {
            operation.Value = PrefixCrossing.Mark(operation.Value.Span);
            operation.LeavesUnit = false;
        }
        operation.Route = place.Route;
        operation.Node = place.Node;
        operation.Relay = place.Path.IsForwarded ? place.Connection.Reachability : null;
        place.Path.Sender.Enqueue(operation);
    }

    private RangeRoute? RouteOf(Operation operation) => Topology.Current.Find(operation.Keyspace, operation.Key.Span);

    private OperationTarget? Locate(Operation operation, int attempt) => Locate(operation, RouteOf(operation), attempt);

    private OperationTarget? Locate(Operation operation, RangeRoute? route, int attempt)
    {
        if (route is null) return null;
        var node = operation.FromAnyReplica ? Nearest.NodeFor(route.Group, operation.Tried) : route.Group.Leader;
        if (Paths.To(route.Group, node, attempt) is not { } path) return null;
        if (operation.LastFailure is { } last && RedirectsToSameAddress(operation, last))
            path = path with { IsForwarded = true };
        return new OperationTarget(route, node, path);
    }

    /// <summary>
    /// Whether a node has redirected the operation to a leader whose advertised address equals the node's own address.
    /// This happens when the nodes are behind one load balancer.
    /// </summary>
    private bool RedirectsToSameAddress(Operation operation, Failure failure) =>
        failure.Code == ErrorCode.NotLeader && Topology.AddressOf(failure.LeaderNode) is { } address
        && address == Topology.AddressOf(operation.Node);

    private void WaitForMap(Operation operation)
    {
        var missing = Denials.ExplainMissing(operation.Keyspace, operation.MapsAwaited, ref operation.Lookup);
        if (missing is { IsTransient: false })
        {
            Fail(operation, missing);
            return;
        }
        operation.LastFailure = missing ?? operation.LastFailure
            ?? new Failure(ErrorCode.Unavailable, "the range's leader is not known");
        operation.Attempts++;
        _retries.AddUntilMap(operation);
        var refresh = Topology.RefreshAsync();
        // A shared topology notifies only its owner.
        if (Connections.Only is not null)
            _ = refresh.ContinueWith(done => OnRefreshed(done.Result), TaskScheduler.Default);
    }

    private void Learn(Operation operation, Failure failure)
    {
        if (failure.Range is { } range) Topology.Learn(range);
        if (failure.Code == ErrorCode.EpochNotMatch && (failure.Range is null || operation.Attempts > 0))
            _ = Topology.RefreshAsync();
        if (failure.Code != ErrorCode.NotLeader || operation.Route is not { } route) return;
        var hint = Topology.AddressOf(failure.LeaderNode) is null ? 0 : failure.LeaderNode;
        if (RedirectsToSameAddress(operation, failure)) _ = Topology.RefreshAsync();
        else if (!operation.FromAnyReplica) route.Group.Deny(operation.Node, hint);
        if (hint == 0) _ = Topology.RefreshAsync();
    }

    private void Retry(Operation operation, TimeSpan pause)
    {
        operation.Attempts++;
        if (Log.IsEnabled(LogLevel.Debug))
            Internal.Log.Retrying(Log, operation.Attempts, operation.LastFailure!.Message);
        if (pause <= TimeSpan.Zero) Dispatch(operation);
        else _retries.Add(operation, Now + _backoff.ToTicks(pause));
        _deadlineTimer.EnsureRunning();
    }

    private void OnRefreshed(Failure? failure)
    {
        Nearest.Invalidate();
        foreach (var operation in _retries.TakeWaitingForMap())
        {
            if (failure is null) operation.MapsAwaited++;
            if (failure is null && Locate(operation, operation.Attempts) is not null)
            {
                Dispatch(operation);
                continue;
            }
            if (failure is { IsFinal: true })
            {
                Fail(operation, failure);
                continue;
            }
            operation.LastFailure = failure ?? operation.LastFailure;
            Retry(operation, Pause(operation.Attempts));
        }
        Completions.DrainElsewhere();
    }

    private void Fail(Operation operation, Failure failure) =>
        Finish(operation, failure, static (o, f) => FailureTranslation.ToException(o, f));

    private void Finish<T>(Operation operation, T cause, Func<Operation, T, Exception> toException)
    {
        operation.Window?.Leave(operation);
        if (!operation.TryClaim())
        {
            operation.Release();
            return;
        }
        if (operation.IsLoggedRead) LoggedRead.Undo(operation);
        operation.Error = toException(operation, cause);
        Completions.Add(operation);
    }

    /// <summary>
    /// Expires overdue operations, dispatches due retries, and handles stalled nodes and completions. The deadline
    /// timer calls it, never concurrently.
    /// </summary>
    /// <returns>Whether any operation is still pending.</returns>
    private bool Sweep()
    {
        using var deferred = CompletionQueue.Defer();
        var now = Now;
        // This comes first, while the operations that hold up their lines still have their errors.
        var pending = _order.TakeExpired(now, _swept);
        foreach (var connection in Connections.Made) pending |= connection.Sweep(now);
        pending |= _sessions.TakeExpired(now, _swept);
        pending |= _retries.TakeExpired(now, _swept);
        foreach (var operation in _swept) Expire(operation, TimeoutPhase.Waiting);
        _swept.Clear();
        _retries.TakeDue(now, _swept);
        foreach (var operation in _swept) Dispatch(operation);
        _swept.Clear();
        if (now - Topology.RefreshedAt >= _leaderPollTicks && _retries.AwaitsLeader) _ = Topology.RefreshAsync();
        Completions.DrainIfStuck();
        return pending || !Completions.IsEmpty;
    }

    private readonly record struct OperationTarget(RangeRoute Route, ulong Node, NodeRoute Path)
    {
        public NodeConnection Connection => Path.Connection;
    }
}

internal enum ReplicaChoice
{
    Leader,
    Any,
}
