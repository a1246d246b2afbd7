using System.Globalization;
using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Keys;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Transactions;

namespace KvStore.Client.Recipes;

/// <summary>An append-only sequence of events with consumer groups. Thread-safe.</summary>
/// <remarks>
/// Events have consecutive versions from 1 on. An append can be part of any transaction, which is the outbox pattern.
/// A consumer group handles the events in order, and its checkpoint commits together with the handler's writes, so
/// those writes take effect exactly once. Effects outside the store happen at least once. An append on its own is one
/// atomic update (<see cref="KvUpdate.NumberedPut"/>). Appends within the callers' own transactions take turns.
/// </remarks>
/// <example>
/// <code>
/// var orders = new KvEventStream(client, "orders");
/// await orders.AppendAsync(["placed 17"], expectedVersion: 0);
/// await orders.ConsumeAsync("statistics", async (tx, e) => await tx.IncrementAsync("statistics/orders"));
/// </code>
/// </example>
public sealed class KvEventStream
{
    private const int BatchSizeDefault = 100;
    private static readonly TimeSpan RecheckInterval = TimeSpan.FromMinutes(1);

    private readonly IKvClient _client;
    private readonly string _versionKey, _eventPrefix, _groupPrefix;

    /// <summary>Creates a handle to a stream, whose keys and locks start with <c>stream/NAME/</c>.</summary>
    /// <param name="client">The client whose default keyspace holds the stream.</param>
    /// <param name="name">The stream's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public KvEventStream(IKvClient client, string name)
    {
        ArgumentNullException.ThrowIfNull(client);
        (_client, Name) = (client, RecipeNames.Part(name, "stream name"));
        (_versionKey, _eventPrefix, _groupPrefix) =
            ($"stream/{Name}/version", $"stream/{Name}/events/", $"stream/{Name}/groups/");
    }

    /// <summary>The stream's name.</summary>
    public string Name { get; }

    /// <summary>Returns the version of the last event, or 0 if no event was ever appended.</summary>
    public async Task<long> GetVersionAsync(CancellationToken cancellationToken = default) =>
        NumberOf(await _client.GetAsync(_versionKey, null, cancellationToken).ConfigureAwait(false));

    /// <summary>Returns the version of the last event that a group has handled, or 0 for a new group.</summary>
    public async Task<long> GetCheckpointAsync(string group, CancellationToken cancellationToken = default) =>
        NumberOf(await _client.GetAsync(GroupKey(group), null, cancellationToken).ConfigureAwait(false));

    /// <summary>Appends events atomically.</summary>
    /// <param name="events">The events' data, each within the size limit of a value.</param>
    /// <param name="expectedVersion">The version that the stream must have, or null for any.</param>
    /// <param name="cancellationToken">Cancels the call. The events may still be appended.</param>
    /// <returns>The stream's new version.</returns>
    /// <exception cref="KvPreconditionFailedException">The stream has another version. Nothing was changed.</exception>
    public async Task<long> AppendAsync(IReadOnlyList<KvBytes> events, long? expectedVersion = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(events);
        if (events.Count == 0)
            return RequireVersion(await GetVersionAsync(cancellationToken).ConfigureAwait(false), expectedVersion);
        var append = _client.Transaction()
            .Then(KvOperation.Update(_versionKey, KvUpdate.NumberedPut(_eventPrefix, events)));
        if (expectedVersion is { } expected)
            append.When(KvCompare.IntegerValue(_versionKey).EqualTo(expected)).Else(KvOperation.Get(_versionKey));
        var result = await append.CommitAsync(null, cancellationToken).ConfigureAwait(false);
        return result.Succeeded
            ? result.Update(0).Number : throw WrongVersion(NumberOf(result.Get(0).Entry), expectedVersion);
    }

    /// <summary>Appends events as part of a transaction, so that they commit together with its other writes.</summary>
    /// <param name="transaction">A transaction in the stream's keyspace, through any client or prefix view.</param>
    /// <param name="events">The events' data, each within the size limit of a value.</param>
    /// <param name="expectedVersion">The version that the stream must have, or null for any.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The version that the stream has if the transaction commits.</returns>
    /// <exception cref="KvPreconditionFailedException">The stream has another version.</exception>
    /// <exception cref="KvInvalidArgumentException">The transaction is in another keyspace or cluster.</exception>
    public async Task<long> AppendAsync(IKvTransactionContext transaction, IReadOnlyList<KvBytes> events,
        long? expectedVersion = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(events);
        ArgumentNullException.ThrowIfNull(transaction);
        transaction = await JoinedReaders.JoinAsync(_client, transaction, $"append to '{Name}'", cancellationToken)
            .ConfigureAwait(false);
        // Read the stream's version, because this method must return the new version before the transaction commits.
        // Read only the value, without its revision, so that concurrent appends can still be committed in one batch.
        var stored = await IValueReader.ReadAsync(transaction, _versionKey, cancellationToken).ConfigureAwait(false);
        var version = RequireVersion(NumberOf(stored), expectedVersion);
        var first = version + 1;
        var created = await Task.WhenAll(events.Select((data, index) =>
            IKeyCreator.TryCreateAsync(transaction, EventKey(first + index), data, cancellationToken).AsTask()))
            .ConfigureAwait(false);
        if (Array.IndexOf(created, false) is >= 0 and var used) throw EventExists(first + used);

        version += events.Count;
        if (events.Count > 0) transaction.Put(_versionKey, version.ToString(CultureInfo.InvariantCulture));
        return version;
    }

    /// <summary>Reads the events after a version, in order. Trimmed events are not returned.</summary>
    public async IAsyncEnumerable<KvStreamEvent> ReadAsync(long afterVersion = 0,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        if (afterVersion < 0)
            throw new KvInvalidArgumentException($"afterVersion is {afterVersion}; it must not be negative.");
        // Without a snapshot, ranges are read at different times, so the scan could return an event but miss its
        // predecessor.
        var scan = new KvScanOptions { Isolation = KvScanIsolation.Snapshot };
        await foreach (var entry in _client.ScanAsync(Events(afterVersion, long.MaxValue), scan, cancellationToken)
            .ConfigureAwait(false))
            yield return EventOf(entry);
    }

    /// <summary>
    /// Handles a group's next events and advances its checkpoint in one transaction, without waiting for events. A new
    /// group starts at the oldest event that has not been trimmed.
    /// </summary>
    /// <param name="group">The group's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="handler">Handles one event. It runs again after a conflict. If it throws, nothing of the batch is
    /// committed, and the exception reaches the caller.</param>
    /// <param name="batchSize">The maximum number of events in one transaction. If their writes exceed a limit of
    /// transactions, the batch is halved and handled again.</param>
    /// <param name="cancellationToken">Cancels the call. The transaction may still take effect.</param>
    /// <returns>The number of events that were handled.</returns>
    public async Task<int> ConsumeBatchAsync(string group, Func<IKvTransactionContext, KvStreamEvent, Task> handler,
        int batchSize = BatchSizeDefault, CancellationToken cancellationToken = default) =>
        (await HandleBatchAsync(GroupKey(group), handler, batchSize, null, cancellationToken).ConfigureAwait(false))
            .Handled;

    /// <summary>
    /// Handles a group's events until it is cancelled. Of all callers with the same group, one holds the group's lock
    /// and handles the events. The others wait to take over.
    /// </summary>
    /// <inheritdoc cref="ConsumeBatchAsync" path="/param"/>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. Call again to resume.</exception>
    /// <exception cref="KvResourceExhaustedException">The cluster refuses writes. Call again to resume.</exception>
    public async Task ConsumeAsync(string group, Func<IKvTransactionContext, KvStreamEvent, Task> handler,
        int batchSize = BatchSizeDefault, CancellationToken cancellationToken = default)
    {
        var (key, environment) = (GroupKey(group), new RecipeEnvironment(_client));
        while (true)
        {
            var held = await _client.Locks.AcquireAsync(key, null, cancellationToken).ConfigureAwait(false);
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, held.Lost);
            using var arrivals = new NewKeyNotifier(_client, _eventPrefix, environment.Time, stop.Token);
            try
            {
                // If a batch exceeded a transaction limit and had to be halved, keep the smaller size until the
                // consumer group has caught up. Otherwise each batch could fail again, and the handler would run twice
                // for many events.
                for (var size = batchSize; ;)
                {
                    held.Lost.ThrowIfCancellationRequested();
                    (var handled, size) =
                        await HandleBatchAsync(key, handler, size, held.Fence, stop.Token).ConfigureAwait(false);
                    if (handled > 0) continue;
                    size = batchSize;
                    await arrivals.WaitAsync(RecheckInterval).ConfigureAwait(false);
                }
            }
            catch (Exception e) when (e is KvFencedException || (e is OperationCanceledException
                && held.Lost.IsCancellationRequested && !cancellationToken.IsCancellationRequested))
            {
                Internal.Log.RecipeRetry(environment.Log, held.Name, e.Message);
            }
            finally
            {
                await held.AbandonAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>Deletes a group's checkpoint, so that it no longer limits <see cref="TrimAsync"/>.</summary>
    /// <returns>True if the group had a checkpoint.</returns>
    public async Task<bool> DeleteGroupAsync(string group, CancellationToken cancellationToken = default) =>
        (await _client.DeleteAsync(GroupKey(group), null, cancellationToken).ConfigureAwait(false)).Existed;

    /// <summary>
    /// Deletes the events up to and including a version, except those that a group with a checkpoint has yet to handle.
    /// </summary>
    /// <returns>The version up to which the events are gone.</returns>
    public async Task<long> TrimAsync(long version, CancellationToken cancellationToken = default)
    {
        const int eventsPerTransaction = 10_000;
        version = Math.Clamp(version, 0, await GetVersionAsync(cancellationToken).ConfigureAwait(false));
        while (true)
        {
            var (trimmed, limit) = await _client.RunAsync(async transaction =>
            {
                var limit = version;
                await foreach (var checkpoint in transaction
                    .ScanAsync(KvRange.Prefix(_groupPrefix), null, cancellationToken).ConfigureAwait(false))
                    limit = Math.Min(limit, NumberOf(checkpoint));
                var end = limit;
                await foreach (var oldest in transaction
                    .ScanAsync(Events(0, limit), new KvScanOptions { Limit = 1 }, cancellationToken)
                    .ConfigureAwait(false))
                    end = Math.Min(limit, EventOf(oldest).Version + eventsPerTransaction);
                transaction.Delete(Events(0, end));
                return (end, limit);
            }, null, cancellationToken).ConfigureAwait(false);
            if (trimmed == limit) return limit;
        }
    }

    /// <returns>The number of events that were handled, and the batch size with which that succeeded.</returns>
    private async Task<(int Handled, int BatchSize)> HandleBatchAsync(string groupKey,
        Func<IKvTransactionContext, KvStreamEvent, Task> handler, int batchSize, KvFence? fence,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(handler);
        if (batchSize < 1) throw new KvInvalidArgumentException($"batchSize is {batchSize}; it must be at least 1.");
        // Read the stream's version outside the transaction. The transaction then reads events only up to that version,
        // so that later appends do not conflict with it.
        var version = GetVersionAsync(cancellationToken);
        var progress = _client.GetAsync(groupKey, null, cancellationToken).AsTask();
        await Task.WhenAll(version, progress).ConfigureAwait(false);
        var last = await version.ConfigureAwait(false);
        // If there are no new events, return without running a transaction. An idle consumer therefore keeps running
        // even while the cluster refuses writes.
        if (NumberOf(await progress.ConfigureAwait(false)) >= last) return (0, batchSize);
        var submitted = 0;
        while (true)
        {
            try
            {
                return (await _client.RunAsync(HandleAsync, new KvRunOptions { Fence = fence }, cancellationToken)
                    .ConfigureAwait(false), batchSize);
            }
            // The batch may exceed a transaction limit. If a single event is the cause instead, the batch is halved
            // until that event fails on its own.
            catch (KvInvalidArgumentException e) when (submitted > 1 && !e.OutcomeUnknown)
            {
                (batchSize, submitted) = (submitted / 2, 0);
            }
        }

        async Task<int> HandleAsync(IKvTransactionContext transaction)
        {
            submitted = 0;
            var checkpoint = NumberOf(await transaction.GetAsync(groupKey, cancellationToken).ConfigureAwait(false));
            if (checkpoint >= last) return 0;
            var batch = new List<KvStreamEvent>();
            await foreach (var entry in transaction
                .ScanAsync(Events(checkpoint, last), new KvScanOptions { Limit = batchSize }, cancellationToken)
                .ConfigureAwait(false))
                batch.Add(EventOf(entry));
            foreach (var item in batch) await handler(transaction, item).ConfigureAwait(false);
            if (batch.Count > 0) transaction.Put(groupKey, batch[^1].Version.ToString(CultureInfo.InvariantCulture));
            return submitted = batch.Count;
        }
    }

    private long RequireVersion(long version, long? expected) =>
        expected is null || expected == version ? version : throw WrongVersion(version, expected);

    private KvPreconditionFailedException WrongVersion(long version, long? expected) =>
        new($"append to stream '{Name}': the stream has version {version}, but {expected} was expected");

    private KvPreconditionFailedException EventExists(long version) =>
        new($"append to stream '{Name}': the event {version} already exists, although the stream's version is lower. "
            + $"Set the key '{_versionKey}' to the version of the last event.")
        {
            Reason = KvErrorReason.AlreadyExists,
        };

    private string GroupKey(string group) => _groupPrefix + RecipeNames.Part(group, "group name");

    private string EventKey(long version) => _eventPrefix + RecipeNames.DecimalKey(version);

    /// <summary>The events whose versions are above <paramref name="after"/> and at most <paramref name="last"/>.
    /// </summary>
    private KvRange Events(long after, long last) => new(EventKey(after) + '\0', EventKey(last) + "\0\0");

    private KvStreamEvent EventOf(KvEntry entry) =>
        new(Parse(entry.KeyText.AsSpan(_eventPrefix.Length), entry), entry.Value);

    private static long NumberOf(KvEntry? entry) => entry is { } found ? Parse(found.ValueText, found) : 0;

    private static long Parse(ReadOnlySpan<char> digits, KvEntry entry) =>
        long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number
            : throw new KvPreconditionFailedException($"The key '{entry.KeyText}' was not written by an event stream. "
                + "If a later release wrote it, upgrade this program.");
}
