using System.Buffers;
using KvStore.Caching.Internal;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Shared;
using Microsoft.Extensions.Caching.Distributed;

namespace KvStore.Caching;

/// <summary>
/// A distributed cache in which each entry is one key with a TTL. Reads are linearizable, so every instance sees a
/// write or a removal as soon as it has returned. Thread-safe.
/// </summary>
/// <remarks>
/// A failed call throws a <see cref="KvException"/>. The synchronous methods block their thread during the call.
/// Entries that expire require cluster version 3.
/// </remarks>
public sealed class KvDistributedCache : IBufferDistributedCache
{
    /// <summary>The TTL that the cluster reports for a key that has expired but is not deleted yet.</summary>
    private static readonly TimeSpan Overdue = TimeSpan.FromMilliseconds(1);

    private readonly IKvOperations _keys;
    private readonly string _prefix;
    private readonly double _tolerance;
    private readonly TimeProvider _time;

    /// <summary>Creates a cache.</summary>
    /// <param name="keys">The client or keyspace that stores the entries. The cache does not dispose it.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="timeProvider">The clock for absolute expirations, or null for the system clock.</param>
    /// <exception cref="KvInvalidArgumentException">An option is outside its limits.</exception>
    public KvDistributedCache(IKvOperations keys, KvCacheOptions? options = null, TimeProvider? timeProvider = null)
    {
        ArgumentNullException.ThrowIfNull(keys);
        options ??= new KvCacheOptions();
        if (options.SlidingExpirationTolerance is not (>= 0 and <= 1))
            throw new KvInvalidArgumentException(
                $"SlidingExpirationTolerance is {options.SlidingExpirationTolerance}; it must be from 0 to 1.");
        _keys = keys;
        _prefix = KeyPrefix.Validate(options.Prefix);
        _tolerance = options.SlidingExpirationTolerance;
        _time = timeProvider ?? TimeProvider.System;
    }

    /// <inheritdoc/>
    public byte[]? Get(string key) => Blocking.Run(() => GetAsync(key));

    /// <inheritdoc/>
    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        (await ReadAndExtendAsync(key, token).ConfigureAwait(false))?.Payload.ToArray();

    /// <inheritdoc/>
    public bool TryGet(string key, IBufferWriter<byte> destination) =>
        Blocking.Run(() => TryGetAsync(key, destination).AsTask());

    /// <inheritdoc/>
    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination,
        CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        if (await ReadAndExtendAsync(key, token).ConfigureAwait(false) is not { } entry) return false;
        destination.Write(entry.Payload.Span);
        return true;
    }

    /// <inheritdoc/>
    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        Blocking.Run(() => SetAsync(key, value, options));

    /// <inheritdoc/>
    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options,
        CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        return SetAsync(key, new ReadOnlySequence<byte>(value), options, token).AsTask();
    }

    /// <inheritdoc/>
    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        Blocking.Run(() => SetAsync(key, value, options).AsTask());

    /// <inheritdoc/>
    public async ValueTask SetAsync(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options,
        CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        var now = _time.GetUtcNow();
        var expiration = Expiration.From(options, now);
        await _keys.PutAsync(StoredKey(key), StoredEntry.Encode(expiration, value),
            new KvWriteOptions { TimeToLive = expiration.TimeToLive(now, _tolerance) }, token).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void Refresh(string key) => Blocking.Run(() => RefreshAsync(key));

    /// <inheritdoc/>
    public Task RefreshAsync(string key, CancellationToken token = default) => ReadAndExtendAsync(key, token);

    /// <inheritdoc/>
    public void Remove(string key) => Blocking.Run(() => RemoveAsync(key));

    /// <inheritdoc/>
    public async Task RemoveAsync(string key, CancellationToken token = default) =>
        await _keys.DeleteAsync(StoredKey(key), null, token).ConfigureAwait(false);

    private async Task<StoredEntry?> ReadAndExtendAsync(string key, CancellationToken token)
    {
        var storedKey = StoredKey(key);
        if (await _keys.GetAsync(storedKey, null, token).ConfigureAwait(false) is not { } found) return null;
        var entry = StoredEntry.Decode(found);
        var now = _time.GetUtcNow();
        // A TTL pauses while the cluster is down and in a backup, so it alone cannot enforce an absolute expiration.
        if (found.TimeToLive <= Overdue || entry.Expiration.Absolute <= now) return null;
        if (entry.Expiration.Sliding is not null && found.TimeToLive < entry.Expiration.Lifetime(now))
        {
            // If the comparison fails, a later call has replaced, extended or removed the entry, and its result stays.
            await _keys.Transaction().When(KvCompare.ModRevision(storedKey).EqualTo(found.ModRevision))
                .Then(KvOperation.SetTimeToLive(storedKey, entry.Expiration.TimeToLive(now, _tolerance)))
                .CommitAsync(null, token).ConfigureAwait(false);
        }
        return entry;
    }

    private KvBytes StoredKey(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return _prefix + key;
    }
}
