using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Transactions;

/// <summary>A put that waits for the commit. It owns its key and its value.</summary>
internal sealed record BufferedPut(KvBytes Key, KvBytes Value, KvLeaseId Lease, TimeSpan? TimeToLive, bool KeepsTtl)
{
    /// <summary>The entry that reads of the same transaction return.</summary>
    public KvEntry Entry => new(Key, Value, 0, 0, 0, Lease) { TimeToLive = TimeToLive };

    /// <exception cref="KvInvalidArgumentException">The key, the value or an option is invalid.</exception>
    public static BufferedPut Of(KvBytes key, KvBytes value, KvWriteOptions? options)
    {
        KvKeyspace.CheckKey(key);
        if (value.Length > KvKeyspace.ValueBytesMax)
            throw new KvInvalidArgumentException(
                $"value has {value.Length} bytes; the limit is {KvKeyspace.ValueBytesMax}.");
        if (options is { Fence: not null } or { Timeout: not null } or { Version: not 0 })
            throw new KvInvalidArgumentException(
                "A write in a transaction accepts only a lease or a TTL. Set the fence and the timeout in "
                + $"{nameof(KvRunOptions)}.");
        if (options is { Lease.IsNone: false } and ({ TimeToLive: not null } or { KeepTimeToLive: true }))
            throw new KvInvalidArgumentException("A key cannot have both a lease and a TTL.");
        if (options?.TimeToLive is { } timeToLive) _ = KeyTtl.ToMilliseconds(timeToLive);
        return new BufferedPut(key.ToArray(), value.ToArray(), options?.Lease ?? default, options?.TimeToLive,
            options?.KeepTimeToLive ?? false);
    }

    public KvOperation ToOperation()
    {
        var put = KvOperation.Put(Key, Value, Lease);
        if (TimeToLive is { } timeToLive) put = put.WithTimeToLive(timeToLive);
        return KeepsTtl ? put.KeepingTimeToLive() : put;
    }
}
