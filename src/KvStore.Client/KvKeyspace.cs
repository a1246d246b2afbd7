using KvStore.Client.Indexes;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Indexes;
using KvStore.Client.Internal.Keys;
using KvStore.Client.Internal.Snapshots;
using KvStore.Client.Internal.Telemetry;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Internal.Watching;
using KvStore.Client.Transactions;
using KvStore.Protocol.Wire;

namespace KvStore.Client;

/// <summary>The operations on the keys of one keyspace. Thread-safe.</summary>
/// <remarks>
/// <para>
/// A key has 1 to 4,096 bytes. A value has at most 1.5 MiB by default, and nodes can be configured for up to 3 MiB.
/// In an etcd keyspace, a key may be as long as a value, and nodes can be configured for up to 10 MiB.
/// </para>
/// <para>
/// An operation that reaches its deadline throws <see cref="KvTimeoutException"/> or
/// <see cref="KvUnavailableException"/>, or <see cref="KvResourceExhaustedException"/> if the cluster was rejecting it
/// for lack of resources. An operation throws <see cref="KvInvalidArgumentException"/> if it exceeds a limit, and
/// <see cref="KvNotFoundException"/> if the keyspace does not exist.
/// </para>
/// <para>
/// The calls of one client on one key take effect in the order in which they were started. Transactions on several keys
/// and reads from any replica are not ordered, and a write whose outcome is unknown may still take effect later.
/// </para>
/// <para>Await each returned <see cref="ValueTask{TResult}"/> exactly once.</para>
/// </remarks>
public sealed class KvKeyspace : IKvKeyspace
{
    private readonly KvClient _client;
    /// <summary>
    /// The key prefix, which the public methods add. Internal and private methods take keys that already include it.
    /// </summary>
    private readonly KeyPrefix _prefix;

    internal KvKeyspace(KvClient client, string name, KeyPrefix prefix) =>
        (_client, Name, _prefix) = (client, name, prefix);

    /// <summary>The keyspace's name.</summary>
    public string Name { get; }

    /// <inheritdoc cref="KvClient.Serializer"/>
    public IKvSerializer Serializer => _client.Serializer;

    /// <summary>The secondary indexes of the keyspace.</summary>
    public IKvIndexes Indexes => field ??= new IndexCalls(this);

    /// <summary>Reads a key.</summary>
    /// <returns>The entry, or null if the key does not exist.</returns>
    /// <exception cref="KvCompactedException">The requested revision has been compacted.</exception>
    public ValueTask<KvEntry?> GetAsync(KvBytes key, KvReadOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var operation = Begin(OperationKind.Get, _prefix.Add(key), options?.Timeout, cancellationToken);
        if (options is not null)
        {
            operation.Consistency = options.Consistency;
            operation.AtRevision = options.Revision;
            if (options.Consistency == KvConsistency.Bounded)
                operation.MaxStalenessMilliseconds = CallOptionChecks.StalenessOf(options.MaxStaleness);
        }
        operation.IsOrdered = operation is { FromAnyReplica: false, AtRevision: 0 };
        var version = Submit(operation, cancellationToken);
        return _prefix.Strip(new ValueTask<KvEntry?>(operation, version));
    }

    /// <summary>Performs a linearizable get for a transaction, whose keyspace has no key prefix.</summary>
    internal ValueTask<TransactionRead> ReadAsync(KvBytes key, TimeSpan timeout, int attempt,
        CancellationToken cancellationToken)
    {
        var operation = Begin(OperationKind.Get, key, timeout, cancellationToken);
        operation.IsOfTransaction = true;
        // A later attempt may have reserved the key, and would then wait for writes that wait for the attempt.
        operation.IsOrdered = attempt == 1;
        return new ValueTask<TransactionRead>(operation, Submit(operation, cancellationToken));
    }

    /// <summary>Sets a key's value, and creates the key if it does not exist.</summary>
    /// <exception cref="KvSessionExpiredException">The client session expired, so the outcome is unknown.</exception>
    public ValueTask<PutResult> PutAsync(KvBytes key, KvBytes value, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var operation = BeginWrite(OperationKind.Put, _prefix.Add(key), options, cancellationToken);
        operation.Value = Checked(value, operation, "value");
        var version = Submit(operation, cancellationToken);
        return new ValueTask<PutResult>(operation, version);
    }

    /// <summary>
    /// Stores many keys with less work than single puts need. The effect is that of one put per entry, in no particular
    /// order. The load is not atomic, so after a failure any part of the entries may have been stored.
    /// </summary>
    /// <param name="entries">The entries in ascending key order, without duplicates.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvInvalidArgumentException">An entry is invalid or out of order.</exception>
    public Task LoadAsync(IReadOnlyList<KvLoadEntry> entries, CancellationToken cancellationToken = default) =>
        BulkLoader.RunAsync(WithoutPrefix(), _prefix, entries, fence: null, cancellationToken);

    /// <summary>Stores many keys like <see cref="LoadAsync"/>, but only while a fencing token holds its lock.</summary>
    /// <param name="entries">The entries in ascending key order, without duplicates.</param>
    /// <param name="fence">The lock and the token that each write carries.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvInvalidArgumentException">An entry is invalid or out of order.</exception>
    /// <exception cref="KvFencedException">The lock is lost. Some entries may have been stored before.</exception>
    public Task LoadFencedAsync(IReadOnlyList<KvLoadEntry> entries, KvFence fence,
        CancellationToken cancellationToken = default) =>
        BulkLoader.RunAsync(WithoutPrefix(), _prefix, entries, fence, cancellationToken);

    /// <summary>Deletes a key if it exists.</summary>
    /// <exception cref="KvSessionExpiredException">The client session expired, so the outcome is unknown.</exception>
    public ValueTask<DeleteResult> DeleteAsync(KvBytes key, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        CallOptionChecks.RefuseTtl(options, "A delete does not accept a TTL.");
        var operation = BeginWrite(OperationKind.Delete, _prefix.Add(key), options, cancellationToken);
        var version = Submit(operation, cancellationToken);
        return SelfConflicts.ReportIf(this, key, new ValueTask<DeleteResult>(operation, version),
            static result => result.Existed);
    }

    /// <summary>
    /// Sets a key's value if the key matches the expectation, and otherwise returns its current entry.
    /// </summary>
    /// <exception cref="KvSessionExpiredException">The client session expired, so the outcome is unknown.</exception>
    public ValueTask<CompareAndSwapResult> CompareAndSwapAsync(KvBytes key, KvExpectation expected, KvBytes value,
        KvWriteOptions? options = null, CancellationToken cancellationToken = default)
    {
        var operation = BeginWrite(OperationKind.CompareAndSwap, _prefix.Add(key), options, cancellationToken);
        operation.Expectation = expected;
        operation.Value = Checked(value, operation, "value");
        _ = Checked(expected.ExpectedValue, operation, "expected value");
        var version = Submit(operation, cancellationToken);
        return SelfConflicts.ReportIf(this, key, _prefix.Strip(new ValueTask<CompareAndSwapResult>(operation, version)),
            static result => result.Swapped);
    }

    /// <summary>Deletes a key if it matches the expectation, and otherwise returns its current entry.</summary>
    /// <exception cref="KvSessionExpiredException">The client session expired, so the outcome is unknown.</exception>
    public ValueTask<CompareAndSwapResult> CompareAndDeleteAsync(KvBytes key, KvExpectation expected,
        KvWriteOptions? options = null, CancellationToken cancellationToken = default)
    {
        CallOptionChecks.RefuseTtl(options, "A delete does not accept a TTL.");
        var operation = BeginWrite(OperationKind.CompareAndSwap, _prefix.Add(key), options, cancellationToken);
        operation.Expectation = expected;
        operation.Deletes = true;
        _ = Checked(expected.ExpectedValue, operation, "expected value");
        var version = Submit(operation, cancellationToken);
        return SelfConflicts.ReportIf(this, key, _prefix.Strip(new ValueTask<CompareAndSwapResult>(operation, version)),
            static result => result.Swapped);
    }

    /// <summary>
    /// Atomically adds to an integer that is stored as decimal ASCII text. A missing key counts as 0. The key keeps its
    /// TTL or lease, unless the options set or clear the TTL.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">The value is not a signed 64-bit integer, or the sum would
    /// overflow. Nothing was changed.</exception>
    /// <exception cref="KvSessionExpiredException">The client session expired, so the outcome is unknown.</exception>
    public ValueTask<IncrementResult> IncrementAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var operation = BeginWrite(OperationKind.Increment, _prefix.Add(key), options, cancellationToken);
        operation.Delta = delta;
        operation.KeepsTtl |= options is null or { TimeToLive: null, ClearTimeToLive: false };
        var version = Submit(operation, cancellationToken);
        return new ValueTask<IncrementResult>(operation, version);
    }

    /// <summary>
    /// Reads an interval of keys in key order, and fetches pages as the caller enumerates. By default, all keys come
    /// from one snapshot (see <see cref="KvScanOptions.Isolation"/>).
    /// </summary>
    /// <exception cref="KvCompactedException">The enumeration has outlasted the history of its snapshot. For slow work,
    /// use <c>ScanPageAsync</c>, whose cursor never expires.</exception>
    public IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var scan = new SnapshotScan(this, options ?? KvScanOptions.Default);
        range = _prefix.Add(range);
        if (KeyIntervals.IsEmpty(range)) return AsyncSequences.Empty<KvEntry>();
        return _prefix.Strip(scan.ReadAsync(range, cancellationToken));
    }

    /// <summary>
    /// Counts the keys in an interval without fetching them, by default in one snapshot.
    /// <see cref="KvScanOptions.Limit"/> is ignored.
    /// </summary>
    public Task<long> CountAsync(KvRange range, KvScanOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var scan = new SnapshotScan(this, options ?? KvScanOptions.Default);
        range = _prefix.Add(range);
        return KeyIntervals.IsEmpty(range) ? Task.FromResult(0L) : scan.CountAsync(range, cancellationToken);
    }

    /// <summary>
    /// Reads an interval at one revision, optionally filtered and sorted, and counts its keys. The interval must lie
    /// within one range, because each range has its own revisions. The whole result is held in memory, so set a limit
    /// for large intervals.
    /// </summary>
    /// <exception cref="KvCompactedException">The revision has been compacted.</exception>
    /// <exception cref="KvFutureRevisionException">The range has not reached the revision.</exception>
    /// <exception cref="KvInvalidArgumentException">The interval spans ranges.</exception>
    public Task<KvQueryResult> QueryAsync(KvRange range, KvQueryOptions? options = null,
        CancellationToken cancellationToken = default) =>
        new RevisionCalls(_client, Name, _prefix).QueryAsync(range, options ?? new(), cancellationToken);

    /// <summary>
    /// Discards the history of one range before a revision, also outside this client's key prefix. Reads and watches
    /// can still start at that revision. The caller needs permission to read and write the whole keyspace.
    /// </summary>
    /// <param name="revision">The oldest revision to keep.</param>
    /// <param name="key">Any key of the range. The default selects the first range.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvCompactedException">The range has been compacted that far already.</exception>
    /// <exception cref="KvFutureRevisionException">The range has not reached the revision.</exception>
    public Task CompactAsync(ulong revision, KvBytes key = default, CancellationToken cancellationToken = default) =>
        new RevisionCalls(_client, Name, _prefix).CompactAsync(revision, key, cancellationToken);

    /// <summary>Returns the oldest and the newest revision at which one range can be read.</summary>
    /// <param name="key">Any key of the range. The default selects the first range.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<KvRevisionBounds> GetRevisionBoundsAsync(KvBytes key = default,
        CancellationToken cancellationToken = default) =>
        new RevisionCalls(_client, Name, _prefix).GetBoundsAsync(key, cancellationToken);

    /// <summary>
    /// Watches a key, a prefix or an interval for changes. Events arrive in revision order within each range, without
    /// gaps or duplicates, and all events of a revision arrive in one batch. The watch resumes automatically after lost
    /// connections, leader changes and node restarts. It starts with the first call of
    /// <see cref="IAsyncEnumerator{T}.MoveNextAsync"/>. A slow consumer does not delay writers or other watches.
    /// </summary>
    /// <remarks>
    /// To read the current state and then follow it, enable <see cref="KvWatchOptions.Bookmarks"/> and read the keys
    /// after the first bookmark. Then skip each event whose revision is not greater than the
    /// <see cref="KvEntry.ModRevision"/> that was read for its key.
    /// </remarks>
    /// <param name="range">The keys to watch, which may span several ranges.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Stops the watch with <see cref="OperationCanceledException"/>.</param>
    /// <exception cref="KvCompactedException">Undelivered events have been compacted. Read the state again and start a
    /// new watch.</exception>
    /// <exception cref="KvFutureRevisionException"><see cref="KvWatchOptions.FromRevision"/> is greater than the
    /// range's next revision, and <see cref="KvWatchOptions.AllowFutureRevision"/> is not set.</exception>
    /// <exception cref="KvInvalidArgumentException">The interval is empty, an option is invalid, the resume token
    /// covers other keys, or a start revision was given for keys that are or may be in several ranges.</exception>
    /// <exception cref="KvNotFoundException">The keyspace does not exist.</exception>
    /// <exception cref="KvUnavailableException">The watch was not established within
    /// <see cref="KvClientOptions.Timeout"/>. An established watch reconnects indefinitely.</exception>
    public IAsyncEnumerable<KvWatchBatch> WatchAsync(KvRange range, KvWatchOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_client.IsDisposed, _client);
        range = _prefix.Add(range);
        if (KeyIntervals.IsEmpty(range)) throw new KvInvalidArgumentException("The watched interval is empty.");
        var session = new WatchSession(_client.Dispatcher, Name, range, (options ?? new KvWatchOptions()).Checked(),
            _client.Options);
        return _prefix.Strip(session.ReadAsync(cancellationToken));
    }

    /// <summary>
    /// Creates a transaction, which evaluates conditions and atomically runs one of two lists of operations.
    /// </summary>
    public KvTransaction Transaction() => new(this);

    /// <summary>
    /// Runs a function as a strictly serializable transaction over any keys of the keyspace. The writes are buffered
    /// and commit atomically after the body returns. If another caller has changed anything that the body read, the
    /// body runs again. The writes of at most one attempt are applied, even if the answer to a commit is lost.
    /// </summary>
    /// <remarks>
    /// <para>
    /// The body may run several times, so it must have no effects outside the transaction. An attempt that will be
    /// repeated may read values that never existed together, but its result or exception is discarded. The caller sees
    /// a result or an exception only from an attempt whose reads were validated. If the body throws, nothing is
    /// written.
    /// </para>
    /// <para>
    /// Transactions on a contended key take turns, and those of one client can share a commit with
    /// <see cref="KvRunOptions.ShareCommit"/>. After three conflicts, the client reserves the keys for up to 1 s
    /// before each further attempt, so that a short body finishes under any contention. The reads and writes together
    /// have the limits of <see cref="KvTransaction"/>.
    /// </para>
    /// </remarks>
    /// <param name="body">The transaction's code.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call. A commit that was already sent may still take effect.</param>
    /// <exception cref="KvConflictException">All attempts conflicted, or the body keeps using a client to change
    /// a key that it has read in the transaction.</exception>
    /// <exception cref="KvTimeoutException">The transaction timed out waiting for its turn on a contended
    /// key.</exception>
    /// <exception cref="KvException">The commit failed as described for <see cref="KvTransaction.CommitAsync"/>. If
    /// <see cref="KvException.OutcomeUnknown"/> is true, the transaction may have been applied.</exception>
    public Task<T> RunAsync<T>(Func<IKvTransactionContext, Task<T>> body, KvRunOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_client.IsDisposed, _client);
        ArgumentNullException.ThrowIfNull(body);
        if (!_prefix.IsEmpty)
            return WithoutPrefix().RunAsync(stored => body(new PrefixedTransactionContext(stored, _prefix)), options,
                cancellationToken);
        options ??= new KvRunOptions();
        if (options.MaxAttempts < 1)
            throw new KvInvalidArgumentException(
                $"{nameof(KvRunOptions.MaxAttempts)} is {options.MaxAttempts}; it must be at least 1.");
        if (options.Fence is { } fence) CallOptionChecks.LockNameOf(fence);
        var run = new RunSettings(this, options, _client.TimeoutOf(options.Timeout), cancellationToken);
        return new TransactionRunner(run).RunAsync(body);
    }

    /// <summary>
    /// Takes a consistent, read-only view of keys in any number of ranges. Reading from it does not delay writers.
    /// </summary>
    /// <param name="ranges">The intervals that the snapshot covers, or null for the whole keyspace. The caller needs
    /// permission to read them. Fewer and narrower intervals make the call cheaper while the cluster is busy.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvInvalidArgumentException">The intervals contain no possible key.</exception>
    public Task<IKvSnapshot> SnapshotAsync(IEnumerable<KvRange>? ranges = null, KvSnapshotOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_client.IsDisposed, _client);
        if (!_prefix.IsEmpty)
            return PrefixedSnapshot.WrapAsync(WithoutPrefix().SnapshotAsync(
                (ranges ?? [KvRange.All]).Select(_prefix.Add), options, cancellationToken), _prefix);
        return KeyspaceSnapshot.TakeAsync(this, ranges ?? [KvRange.All], _client.TimeoutOf(options?.Timeout),
            cancellationToken);
    }

    internal KvClient Client => _client;

    internal KeyPrefix Prefix => _prefix;

    internal ValueTask<KvTransactionResult> CommitAsync(SerializedTransaction transaction, KvWriteOptions? options,
        CancellationToken cancellationToken)
    {
        CallOptionChecks.RefuseTtl(options,
            "The options of a transaction cannot have a TTL. Use KvOperation.WithTimeToLive on a put.");
        // An interval that covers the whole keyspace has an empty start key, so the smallest valid key is used to route
        // the transaction.
        var key = transaction.Key.IsEmpty ? new byte[1] : transaction.Key.Memory;
        var operation = BeginWrite(OperationKind.Transaction, key, options, cancellationToken);
        operation.Value = transaction.Bytes;
        operation.IsOrdered = transaction.IsOnOneKey;
        operation.MayReturnValue = transaction.MayReturnValue;
        operation.LeavesUnit = transaction.LeavesUnit;
        var version = Submit(operation, cancellationToken);
        return _prefix.Strip(new ValueTask<KvTransactionResult>(operation, version));
    }

    /// <summary>Sends one load command, and returns how many of its leading puts were applied.</summary>
    internal ValueTask<int> SendLoadAsync(KvBytes firstKey, ReadOnlyMemory<byte> request, KvFence? fence,
        CancellationToken cancellationToken)
    {
        var options = fence is null ? null : new KvWriteOptions { Fence = fence };
        var operation = BeginWrite(OperationKind.Load, firstKey, options, cancellationToken);
        operation.Value = request;
        return new ValueTask<int>(operation, Submit(operation, cancellationToken));
    }

    private KvKeyspace WithoutPrefix() => new(_client, Name, KeyPrefix.None);

    /// <summary>Creates the pager of a scan. A snapshot must cover the intervals that the pager reads.</summary>
    internal ScanPager Pager(KvScanOptions? options, IReadOnlyList<WatchPosition>? snapshot = null)
    {
        ObjectDisposedException.ThrowIf(_client.IsDisposed, _client);
        options = CallOptionChecks.Checked(options ?? new KvScanOptions());
        return new ScanPager(_client.Dispatcher, Name, options, _client.TimeoutOf(options.Timeout), snapshot);
    }

    /// <summary>
    /// The size limits that can be checked without fetching a new cluster map. The dispatcher checks the limits that
    /// depend on a node setting.
    /// </summary>
    internal SizeLimits Limits =>
        _client.Dispatcher.Topology.LimitsOf(Name) is { IsEtcd: false } ? SizeLimits.Ordinary : SizeLimits.Highest;

    internal void CheckKey(KvBytes key)
    {
        var limits = key.Length <= SizeLimits.Ordinary.KeyBytesMax ? SizeLimits.Ordinary : Limits;
        if (limits.KeyRefusal(key.Length) is { } refusal) throw new KvInvalidArgumentException(refusal);
    }

    private Operation BeginWrite(OperationKind kind, KvBytes key, KvWriteOptions? options,
        CancellationToken cancellationToken)
    {
        if (options is not null) CallOptionChecks.CheckWrite(kind, options);
        var ttl = options?.TimeToLive is { } timeToLive ? KeyTtl.ToMilliseconds(timeToLive) : 0;
        var fence = options?.Fence is { } given ? CallOptionChecks.LockNameOf(given) : null;
        var operation = Begin(kind, key, options?.Timeout, cancellationToken);
        if (kind is OperationKind.Put or OperationKind.Increment) SelfConflicts.Report(this, key);
        operation.IsOrdered = kind != OperationKind.Load;
        if (options is null) return operation;
        operation.Lease = options.Lease.Value;
        operation.KeyVersion = options.Version;
        operation.TtlMilliseconds = ttl;
        operation.KeepsTtl = options.KeepTimeToLive;
        operation.FailsWithoutSpace = options.FailsWithoutSpace;
        operation.Priority = options.Priority;
        operation.ClusterId = options.ClusterId;
        operation.FenceLock = fence;
        operation.FenceToken = options.Fence?.Token ?? 0;
        return operation;
    }

    private Operation Begin(OperationKind kind, KvBytes key, TimeSpan? timeout, CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_client.IsDisposed, _client);
        CheckKey(key);
        var limit = _client.TimeoutOf(timeout);
        cancellationToken.ThrowIfCancellationRequested();
        var operation = _client.Pool.Rent();
        operation.Kind = kind;
        operation.Keyspace = Name;
        operation.Key = key.Memory;
        operation.Timeout = limit;
        return operation;
    }

    private short Submit(Operation operation, CancellationToken cancellationToken)
    {
        operation.Deadline = _client.Dispatcher.DeadlineAfter(operation.Timeout);
        if (CallTelemetry.Begin(NameOf(operation.Kind), Name) is { } telemetry)
        {
            telemetry.Show(_client.Options.TraceContent, operation.Key,
                operation.IsSerialized ? default : operation.Value);
            operation.Telemetry = telemetry;
        }
        operation.Start();
        var version = operation.Version;
        if (cancellationToken.CanBeCanceled) operation.CancelBy(cancellationToken);
        _client.Dispatcher.Submit(operation);
        return version;
    }

    private static string NameOf(OperationKind kind) => kind switch
    {
        OperationKind.Get => "get",
        OperationKind.Put => "put",
        OperationKind.Delete => "delete",
        OperationKind.CompareAndSwap => "compare_and_swap",
        OperationKind.Transaction => "transaction",
        OperationKind.Load => "load",
        _ => "increment",
    };

    private ReadOnlyMemory<byte> Checked(KvBytes value, Operation operation, string field)
    {
        if (value.Length <= SizeLimits.Ordinary.ValueBytesMax
            || Limits.ValueRefusal(field, value.Length) is not { } refusal) return value.Memory;
        operation.Discard();
        throw new KvInvalidArgumentException(refusal);
    }
}
