using System.Threading.Tasks.Sources;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Sessions;
using KvStore.Client.Internal.Telemetry;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Internal.Transport;
using KvStore.Client.Transactions;
using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal.Operations;

/// <summary>The pooled state of one API call, from its start through all its attempts to its result.</summary>
/// <remarks>
/// An operation has two references. The caller holds one until it has consumed the result. The other belongs to the
/// operation's current owner inside the client, which is always exactly one of these: a queue, a stream's slot, a
/// waiting list or the completion queue. The first thread to call <see cref="TryClaim"/> sets the result, and the owner
/// releases its reference afterwards. The operation returns to the pool when both references are released.
/// </remarks>
internal sealed class Operation
    : IValueTaskSource<PutResult>, IValueTaskSource<DeleteResult>, IValueTaskSource<KvEntry?>,
        IValueTaskSource<CompareAndSwapResult>, IValueTaskSource<IncrementResult>,
        IValueTaskSource<KvTransactionResult>, IValueTaskSource<TransactionRead>, IValueTaskSource<int>
{
    /// <summary>
    /// The marker for a result that the caller has consumed. It never equals an operation's version, because versions
    /// have only 16 bits.
    /// </summary>
    private const int Taken = int.MaxValue;

    private readonly OperationPool _pool;
    private ManualResetValueTaskSourceCore<bool> _source;
    private CancellationTokenRegistration _cancellation;
    private int _claimed;
    private int _holders;
    /// <summary>
    /// The <see cref="Version"/> of the current use until the caller consumes the result, and <see cref="Taken"/>
    /// afterwards.
    /// </summary>
    private int _unconsumedVersion = Taken;
    private int _isAwaited;

    public Operation(OperationPool pool) => _pool = pool;

    // The request. Written by the caller before the operation is submitted, constant afterwards.
    public OperationKind Kind;
    public string Keyspace = "";
    public ReadOnlyMemory<byte> Key;
    /// <summary>The whole serialized request if <see cref="IsSerialized"/>.</summary>
    public ReadOnlyMemory<byte> Value;
    public bool Deletes;
    public KvExpectation Expectation;
    public long Delta;
    public ulong Lease;
    public ulong KeyVersion;
    public ulong TtlMilliseconds;
    public bool KeepsTtl;
    /// <summary>Whether the operation takes its place in the <see cref="KeyOrder"/>.</summary>
    public bool IsOrdered;
    /// <summary>Whether the operation is a transaction whose result can contain a stored value of any size.</summary>
    public bool MayReturnValue;
    /// <summary>Whether the operation is a get whose caller needs to know if the key is contended.</summary>
    public bool IsOfTransaction;
    public bool FailsWithoutSpace;
    public SendPriority Priority;
    /// <summary>The name of the fence's lock in UTF-8, or null if the write has no fence.</summary>
    public byte[]? FenceLock;
    public ulong FenceToken;
    /// <inheritdoc cref="KvWriteOptions.ClusterId"/>
    public string? ClusterId;
    public KvConsistency Consistency;
    public uint MaxStalenessMilliseconds;
    public ulong AtRevision;
    public TimeSpan Timeout;

    // The place in the line of the key. The lock of the key order guards these fields.
    public KeyOrder? Order;
    public uint Line;
    public LinePlace Place;
    public Operation? Earlier, Later;
    /// <summary>The latest <see cref="BulkAnsweredAt"/> of the operations that have left the line before it.</summary>
    public long LineAdvancedAt;

    // The state of the attempts. Only the operation's current owner accesses these fields.
    public RangeRoute? Route;
    /// <summary>Whether a transaction is a <see cref="PrefixCrossing"/> that has not been marked yet.</summary>
    public bool LeavesUnit;
    /// <summary>The node to which the current attempt is sent.</summary>
    public ulong Node;
    /// <summary>The endpoint that forwards the current attempt, or null if it goes directly to its node.</summary>
    public Reachability? Relay;
    /// <summary>The window in which the current attempt has a place, or null.</summary>
    public SendWindow? Window;
    public ClientSession? Session;
    public ulong Sequence;
    /// <summary>
    /// Whether an attempt has failed with an unknown outcome. If so, the write may only be retried with the same write
    /// id.
    /// </summary>
    public bool MayBeApplied;
    /// <summary>Whether a <see cref="LoggedRead"/> has replaced the kind and the value of this get.</summary>
    public bool IsLoggedRead;
    public int Attempts;
    public TriedReplicas Tried;
    /// <summary>How many cluster maps have arrived while the operation was waiting for one.</summary>
    public int MapsAwaited;
    /// <summary>The running check of whether the operation's keyspace exists, or null.</summary>
    public Task<KeyspaceLookup>? Lookup;
    public long Deadline;
    /// <summary>In a bulk load, the sender's total queue time when the deadline was last extended.</summary>
    public long QueueTicks;
    /// <summary>In a bulk load, when the operation's result arrived. Otherwise 0.</summary>
    public long BulkAnsweredAt;
    public long SentAt;
    public long DueAt;
    public int WireBytes;
    public Failure? LastFailure;
    /// <summary>The telemetry of the call, or null if there is no trace or metrics listener.</summary>
    public CallTelemetry? Telemetry;

    // The result. The thread that claimed the operation writes these fields, and the caller reads them after
    // completion.
    public Exception? Error;
    /// <summary>
    /// Whether the caller's token cancelled the call. If so, the queue or stream that holds the operation still has its
    /// own reference to the operation, and releases that reference separately.
    /// </summary>
    public bool Cancelled;
    public bool Flag;
    public ulong ResultRevision;
    public long ResultNumber;
    public KvEntry? Entry;
    /// <summary>The serialized response to a transaction.</summary>
    public byte[]? Response;

    public bool IsWrite => Kind != OperationKind.Get;

    public bool IsSerialized => Kind is OperationKind.Transaction or OperationKind.Load;

    public bool FromAnyReplica =>
        Kind == OperationKind.Get
            && Consistency is KvConsistency.Follower or KvConsistency.Bounded or KvConsistency.Stale;

    public bool IsClaimed => Volatile.Read(ref _claimed) != 0;

    public short Version => _source.Version;

    /// <summary>Returns true to the first caller only, which must then set the result.</summary>
    public bool TryClaim() => Volatile.Read(ref _claimed) == 0 && Interlocked.Exchange(ref _claimed, 1) == 0;

    public void Start()
    {
        _holders = 2;
        _claimed = 0;
        _isAwaited = 0;
        Volatile.Write(ref _unconsumedVersion, Version);
    }

    /// <summary>Returns an operation that was never started to the pool.</summary>
    public void Discard() => Recycle();

    public void CancelBy(CancellationToken token) =>
        _cancellation =
            token.UnsafeRegister(static (operation, token) => ((Operation)operation!).OnCancelled(token), this);

    /// <summary>
    /// Runs the caller's continuation on this thread, and then releases the completion queue's reference.
    /// </summary>
    public void Signal()
    {
        // The continuation may wait for another call on this key. A cancelled operation can still be in flight, so it
        // keeps its place until its owner releases it.
        if (!Cancelled) Order?.Leave(this, mayDispatch: true);
        Telemetry?.End(Error);
        if (Error is { } error) _source.SetException(error);
        else _source.SetResult(true);
        ReleaseAfterSignal();
    }

    /// <summary>
    /// Releases the completion queue's reference. This must happen even if the continuation has thrown.
    /// </summary>
    public void ReleaseAfterSignal()
    {
        if (Cancelled) DropHolder();
        else Release();
    }

    /// <summary>
    /// Releases the reference of the queue or stream that holds the operation. For a write, also releases its sequence
    /// number in the client session.
    /// </summary>
    public void Release()
    {
        Window?.Leave(this);
        Order?.Leave(this, mayDispatch: false);
        DropSession();
        DropHolder();
    }

    /// <summary>
    /// Releases the write's session and sequence number (its write id), so that the next attempt gets a new id. The
    /// nodes cannot deduplicate attempts with different ids, so the write may then be retried only if no earlier
    /// attempt can have been applied.
    /// </summary>
    public void DropSession()
    {
        if (Sequence != 0) Session!.Release(Sequence);
        Sequence = 0;
        Session = null;
    }

    public ValueTaskSourceStatus GetStatus(short token)
    {
        if (Volatile.Read(ref _unconsumedVersion) != token) throw AwaitedTwice();
        return _source.GetStatus(token);
    }

    public void OnCompleted(Action<object?> continuation, object? state, short token,
        ValueTaskSourceOnCompletedFlags flags)
    {
        // If the caller awaits the result a second time, do not throw here, because that would crash the process.
        // Schedule the continuation instead, so that GetResult throws the exception to the caller.
        if (Volatile.Read(ref _unconsumedVersion) != token || Interlocked.Exchange(ref _isAwaited, 1) != 0)
            ThreadPool.UnsafeQueueUserWorkItem(continuation, state, preferLocal: false);
        else _source.OnCompleted(continuation, state, token, flags);
    }

    PutResult IValueTaskSource<PutResult>.GetResult(short token)
    {
        var result = new PutResult(ResultRevision);
        Take(token);
        return result;
    }

    DeleteResult IValueTaskSource<DeleteResult>.GetResult(short token)
    {
        var result = new DeleteResult(Flag, ResultRevision);
        Take(token);
        return result;
    }

    KvEntry? IValueTaskSource<KvEntry?>.GetResult(short token)
    {
        var (result, response) = (Entry, Response);
        Take(token);
        return response is null ? result : LoggedRead.EntryOf(response);
    }

    TransactionRead IValueTaskSource<TransactionRead>.GetResult(short token)
    {
        var result = new TransactionRead(Entry, Flag);
        Take(token);
        return result;
    }

    CompareAndSwapResult IValueTaskSource<CompareAndSwapResult>.GetResult(short token)
    {
        var result = new CompareAndSwapResult(Flag, ResultRevision, Entry);
        Take(token);
        return result;
    }

    IncrementResult IValueTaskSource<IncrementResult>.GetResult(short token)
    {
        var result = new IncrementResult(ResultNumber, ResultRevision);
        Take(token);
        return result;
    }

    int IValueTaskSource<int>.GetResult(short token)
    {
        var applied = (int)ResultNumber;
        Take(token);
        return applied;
    }

    KvTransactionResult IValueTaskSource<KvTransactionResult>.GetResult(short token)
    {
        var (response, revision) = (Response, ResultRevision);
        Take(token);
        return KvTransactionResult.Parse(response!, revision);
    }

    private static InvalidOperationException AwaitedTwice() =>
        new("This call was already awaited, and can be awaited only once. Store the result of the first await, "
            + "or convert the call with AsTask().");

    private void Take(short token)
    {
        if (Volatile.Read(ref _unconsumedVersion) == token && _source.GetStatus(token) == ValueTaskSourceStatus.Pending)
            throw Volatile.Read(ref _isAwaited) != 0
                ? AwaitedTwice()
                : new InvalidOperationException(
                    "The call has not completed yet. Await it, or wait for the task that AsTask() returns.");
        if (Interlocked.CompareExchange(ref _unconsumedVersion, Taken, token) != token) throw AwaitedTwice();
        try
        {
            _source.GetResult(token);
        }
        finally
        {
            // Dispose waits for a running cancellation callback, so that the callback cannot affect the next use of
            // this operation.
            _cancellation.Dispose();
            DropHolder();
        }
    }

    private void OnCancelled(CancellationToken token)
    {
        if (!TryClaim()) return;
        Error = new OperationCanceledException(token);
        Cancelled = true;
        Interlocked.Increment(ref _holders);
        _pool.OnCancelled(this);
    }

    private void DropHolder()
    {
        if (Interlocked.Decrement(ref _holders) == 0) Recycle();
    }

    private void Recycle()
    {
        _source.Reset();
        _cancellation = default;
        Key = default;
        Value = default;
        Expectation = default;
        Deletes = false;
        Delta = 0;
        Lease = 0;
        KeyVersion = 0;
        TtlMilliseconds = 0;
        KeepsTtl = false;
        IsOrdered = false;
        MayReturnValue = false;
        LeavesUnit = false;
        IsOfTransaction = false;
        Place = LinePlace.Running;
        LineAdvancedAt = 0;
        BulkAnsweredAt = 0;
        IsLoggedRead = false;
        FailsWithoutSpace = false;
        Priority = SendPriority.Ordinary;
        FenceLock = null;
        FenceToken = 0;
        ClusterId = null;
        Consistency = KvConsistency.Linearizable;
        MaxStalenessMilliseconds = 0;
        AtRevision = 0;
        Route = null;
        Relay = null;
        Session = null;
        MayBeApplied = false;
        Attempts = 0;
        Tried = default;
        MapsAwaited = 0;
        Lookup = null;
        LastFailure = null;
        Telemetry = null;
        Error = null;
        Cancelled = false;
        Flag = false;
        ResultRevision = 0;
        ResultNumber = 0;
        Entry = null;
        Response = null;
        _pool.Return(this);
    }
}
