using System.Buffers;
using KvStore.Caching.Internal;
using KvStore.Client;
using KvStore.Shared;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Caching;

/// <summary>
/// A distributed cache in which each entry is one key with a TTL. Reads are linearizable, so every instance sees a
/// write or a removal as soon as it has returned. Thread-safe.
/// </summary>
/// <remarks>
/// A failed call throws a <see cref="KvException"/>, but a read succeeds even if it cannot extend a sliding entry. The
/// synchronous methods block their thread during the call.
/// </remarks>
public sealed class KvDistributedCache : IBufferDistributedCache
{
    /// <summary>The TTL that the cluster reports for a key that has expired but is not deleted yet.</summary>
    private static readonly TimeSpan Overdue = TimeSpan.FromMilliseconds(1);

    private readonly IKvOperations _keys;
    private readonly string _prefix;
    private readonly double _tolerance;
    private readonly TimeProvider _time;
    private readonly SlidingEntryExtender _extensions;

    /// <summary>Creates a cache.</summary>
    /// <param name="keys">The client or keyspace that stores the entries. The cache does not dispose it.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="timeProvider">The clock for absolute expirations, or null for the system clock.</param>
    /// <exception cref="KvInvalidArgumentException">An option is outside its limits.</exception>
    public KvDistributedCache(IKvOperations keys, KvCacheOptions? options = null, TimeProvider? timeProvider = null)
        : this(keys, options, timeProvider, NullLogger.Instance)
    {
    }

    internal KvDistributedCache(IKvOperations keys, KvCacheOptions? options, TimeProvider? timeProvider, ILogger logger)
    {
        ArgumentNullException.ThrowIfNull(keys);
        options ??= new KvCacheOptions();
        if (options.SlidingExpirationTolerance is not (>= 0 and <= 1))
            throw new KvInvalidArgumentException(
                $"SlidingExpirationTolerance is {options.SlidingExpirationTolerance}; it must be from 0 to 1.");
        if (options.ExtensionTimeout <= TimeSpan.Zero)
            throw new KvInvalidArgumentException(
                $"ExtensionTimeout is {options.ExtensionTimeout}; it must be greater than 0.");
        _keys = keys;
        _extensions = new SlidingEntryExtender(keys, options.ExtensionTimeout, logger);
        _prefix = KeyPrefix.Validate(options.Prefix);
        _tolerance = options.SlidingExpirationTolerance;
        _time = timeProvider ?? TimeProvider.System;
    }

    /// <inheritdoc/>
    public byte[]? Get(string key) => Blocking.Run(() => GetAsync(key));

    /// <inheritdoc/>
    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        (await ReadAndExtendAsync(key, Access.Read, token).ConfigureAwait(false))?.Payload.ToArray();

    /// <inheritdoc/>
    public bool TryGet(string key, IBufferWriter<byte> destination) =>
        Blocking.Run(() => TryGetAsync(key, destination).AsTask());

    /// <inheritdoc/>
    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination,
        CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        if (await ReadAndExtendAsync(key, Access.Read, token).ConfigureAwait(false) is not { } entry) return false;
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
    public Task RefreshAsync(string key, CancellationToken token = default) =>
        ReadAndExtendAsync(key, Access.Refresh, token);

    /// <inheritdoc/>
    public void Remove(string key) => Blocking.Run(() => RemoveAsync(key));

    /// <inheritdoc/>
    public async Task RemoveAsync(string key, CancellationToken token = default) =>
        await _keys.DeleteAsync(StoredKey(key), null, token).ConfigureAwait(false);

    private async Task<StoredEntry?> ReadAndExtendAsync(string key, Access access, CancellationToken token)
    {
        if (await _keys.GetAsync(StoredKey(key), null, token).ConfigureAwait(false) is not { } found) return null;
        var entry = StoredEntry.Decode(found);
        var now = _time.GetUtcNow();
        // Check the stored absolute expiration as well as the TTL. The TTL alone is not enough, because it does not
        // count down while the cluster is down or while the key is in a backup.
        if (found.TimeToLive <= Overdue || entry.Expiration.Absolute <= now) return null;
        if (entry.Expiration.Sliding is not null && found.TimeToLive < entry.Expiration.Lifetime(now))
        {
            var timeToLive = entry.Expiration.TimeToLive(now, _tolerance);
            if (access == Access.Read) await _extensions.TryExtendAsync(found, timeToLive, token).ConfigureAwait(false);
            else await _extensions.ExtendAsync(found, timeToLive, token).ConfigureAwait(false);
        }
        return entry;
    }

    private KvBytes StoredKey(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return _prefix + key;
    }

    private enum Access
    {
        Read,
        Refresh,
    }
}
