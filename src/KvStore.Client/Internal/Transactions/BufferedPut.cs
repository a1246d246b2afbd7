using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Transactions;

/// <summary>A put that waits for the commit. It owns its key and its value.</summary>
internal sealed record BufferedPut(KvBytes Key, KvBytes Value, KvLeaseId Lease, TimeSpan? TimeToLive, bool KeepsTtl)
{
    /// <summary>The amount that a blind increment adds to the stored value, or null for a put of the value.</summary>
    public long? Delta { get; init; }

    public bool IsAddition => Delta is not null;

    /// <summary>The entry that reads of the same transaction return. An addition has no value yet.</summary>
    public KvEntry Entry => new(Key, Value, 0, 0, 0, Lease) { TimeToLive = TimeToLive };

    /// <exception cref="KvInvalidArgumentException">The key, the value or an option is invalid.</exception>
    public static BufferedPut Of(KvKeyspace keyspace, KvBytes key, KvBytes value, KvWriteOptions? options)
    {
        keyspace.CheckKey(key);
        if (keyspace.Limits.ValueRefusal("value", value.Length) is { } refusal)
            throw new KvInvalidArgumentException(refusal);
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

    /// <summary>Returns the put of the sum if this is an addition, and otherwise this put.</summary>
    /// <exception cref="KvPreconditionFailedException">The value is not an integer, or the sum overflows.</exception>
    public BufferedPut AppliedTo(KvEntry? stored) =>
        Delta is { } delta ? this with { Value = Counter.ToValue(Counter.Add(stored, delta)), Delta = null } : this;

    /// <summary>Returns the net effect of this put after a write of the same key, where null is a delete.</summary>
    /// <exception cref="KvPreconditionFailedException">The value is not an integer, or the sum overflows.</exception>
    public BufferedPut After(BufferedPut? earlier)
    {
        var put = (earlier?.Delta, Delta) is ({ } first, { } second)
            ? this with { Delta = Counter.Add(Key, first, second) } : AppliedTo(earlier?.Entry);
        // The TTL to keep is the one that the earlier write left, which need not be the stored one.
        return KeepsTtl
            ? put with { TimeToLive = earlier?.TimeToLive ?? TimeToLive, KeepsTtl = earlier?.KeepsTtl ?? false } : put;
    }

    public KvOperation ToOperation()
    {
        var put = Delta is { } delta ? KvOperation.Increment(Key, delta, Lease) : KvOperation.Put(Key, Value, Lease);
        if (TimeToLive is { } timeToLive) put = put.WithTimeToLive(timeToLive);
        return KeepsTtl ? put.KeepingTimeToLive() : put;
    }
}
