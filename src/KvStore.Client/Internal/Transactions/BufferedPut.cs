using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Transactions;

/// <summary>A put that is buffered until the commit. It has its own copies of the key and the value.</summary>
internal sealed record BufferedPut(KvBytes Key, KvBytes Value, KvLeaseId Lease, TimeSpan? TimeToLive, bool KeepsTtl)
{
    /// <summary>
    /// The amount that a blind increment (one that does not read the key) adds to the stored value, or null for an
    /// ordinary put.
    /// </summary>
    public long? Delta { get; init; }

    public bool IsAddition => Delta is not null;

    /// <summary>The nodes let such an increment keep the key's lease too.</summary>
    private bool KeepsLease => IsAddition && KeepsTtl && TimeToLive is null;

    /// <summary>
    /// The entry that later reads in the same transaction return. For an increment that has not read the key, the value
    /// is not known yet.
    /// </summary>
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
        CallOptionChecks.CheckClearing(options);
        if (options?.TimeToLive is { } timeToLive) _ = KeyTtl.ToMilliseconds(timeToLive);
        return new BufferedPut(key.ToArray(), value.ToArray(), options?.Lease ?? default, options?.TimeToLive,
            options?.KeepTimeToLive ?? false);
    }

    /// <summary>Returns an increment, which keeps the key's TTL or lease unless the options change them.</summary>
    /// <exception cref="KvInvalidArgumentException">The key or an option is invalid.</exception>
    public static BufferedPut OfAddition(KvKeyspace keyspace, KvBytes key, long delta, KvWriteOptions? options)
    {
        var put = Of(keyspace, key, value: default, options);
        var isUnchanged = options is null or { Lease.IsNone: true, TimeToLive: null, ClearTimeToLive: false };
        return put with { Delta = delta, KeepsTtl = put.KeepsTtl || isUnchanged };
    }

    /// <summary>
    /// Converts an increment that has not read the key into a put of the stored value plus the delta. An ordinary put
    /// is returned unchanged.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">The value is not an integer, or the sum overflows.</exception>
    public BufferedPut AppliedTo(KvEntry? stored) => Delta is { } delta
        ? WithLeaseOf(stored) with { Value = Counter.ToValue(Counter.Add(stored, delta)), Delta = null } : this;

    /// <summary>
    /// Combines this put with an earlier write of the same key. A null argument means that the earlier write was a
    /// delete.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">The value is not an integer, or the sum overflows.</exception>
    public BufferedPut After(BufferedPut? earlier)
    {
        var put = (earlier?.Delta, Delta) is ({ } first, { } second)
            ? WithLeaseOf(earlier?.Entry) with { Delta = Counter.Add(Key, first, second) } : AppliedTo(earlier?.Entry);
        // If this put keeps the key's TTL, it must keep the TTL that the earlier buffered write leaves, which may
        // differ from the TTL that is stored in the cluster.
        return put.KeepsTtl
            ? put with { TimeToLive = earlier?.TimeToLive ?? TimeToLive, KeepsTtl = earlier?.KeepsTtl ?? false } : put;
    }

    public KvOperation ToOperation() =>
        (Delta is { } delta ? KvOperation.PutSum(Key, delta, Lease) : KvOperation.Put(Key, Value, Lease))
        .WithTtl(TimeToLive, KeepsTtl);

    private BufferedPut WithLeaseOf(KvEntry? before) => KeepsLease && before is { Lease.IsNone: false } leased
        ? this with { Lease = leased.Lease, KeepsTtl = false } : this;
}
