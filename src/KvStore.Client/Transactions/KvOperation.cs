using Google.Protobuf;
using KvStore.Client.Internal;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Transactions;

/// <summary>
/// An operation of a transaction. Its result has the same index in <see cref="KvTransactionResult.Results"/>.
/// </summary>
public sealed class KvOperation
{
    private KvOperation(V1.TransactionOperation message) => Message = message;

    internal V1.TransactionOperation Message { get; }

    internal static KvOperation GetWithoutValue(KvBytes key) =>
        new(new V1.TransactionOperation { Get = new V1.TransactionGet { Key = Bytes(key), KeysOnly = true } });

    /// <summary>Reads a key. The result is a <see cref="KvGetResult"/>.</summary>
    public static KvOperation Get(KvBytes key) =>
        new(new V1.TransactionOperation { Get = new V1.TransactionGet { Key = Bytes(key) } });

    /// <summary>Reads the keys in an interval. The result is a <see cref="KvGetResult"/>.</summary>
    /// <param name="range">The interval.</param>
    /// <param name="limit">The maximum number of keys, or 0 for no limit.</param>
    /// <param name="order">The order of the keys.</param>
    /// <param name="content">Whether to return the values.</param>
    public static KvOperation Get(KvRange range, int limit = 0, KvScanOrder order = KvScanOrder.Ascending,
        KvScanContent content = KvScanContent.KeysAndValues)
    {
        if (limit < 0) throw new KvInvalidArgumentException($"limit is {limit}; it must not be negative.");
        return new(new V1.TransactionOperation
        {
            Get = new V1.TransactionGet
            {
                Key = Bytes(range.Start), End = Bytes(range.End), Limit = (uint)limit,
                Descending = order == KvScanOrder.Descending, KeysOnly = content == KvScanContent.KeysOnly,
            },
        });
    }

    /// <summary>Counts the keys in an interval. The result is a <see cref="KvGetResult"/> without entries.</summary>
    public static KvOperation Count(KvRange range) =>
        new(new V1.TransactionOperation
        {
            Get = new V1.TransactionGet { Key = Bytes(range.Start), End = Bytes(range.End), CountOnly = true },
        });

    /// <summary>Sets a key's value. The result is a <see cref="KvPutResult"/>.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="lease">The lease to attach the key to. The default detaches the key from any lease.</param>
    /// <param name="previous">Whether the result includes the previous entry.</param>
    public static KvOperation Put(KvBytes key, KvBytes value, KvLeaseId lease = default,
        KvPrevious previous = KvPrevious.Left) => new(new V1.TransactionOperation
    {
        Put = new V1.TransactionPut
        {
            Key = Bytes(key), Value = Bytes(value), Lease = lease.Value,
            ReturnPrevious = previous == KvPrevious.Returned,
        },
    });

    /// <summary>
    /// Applies an atomic update to a key. If the update is refused, the whole transaction fails. The result is a
    /// <see cref="KvUpdateResult"/>.
    /// </summary>
    /// <param name="key">The key. For a numbered put, it is the counter.</param>
    /// <param name="update">The update.</param>
    /// <param name="lease">The lease to attach the key to. The default keeps the key's lease or TTL.</param>
    public static KvOperation Update(KvBytes key, KvUpdate update, KvLeaseId lease = default)
    {
        ArgumentNullException.ThrowIfNull(update);
        return Of(new V1.TransactionPut { Key = Bytes(key), Update = update.Message, Lease = lease.Value });
    }

    /// <summary>
    /// Adds to an integer, as an <see cref="Update"/> with <see cref="KvUpdate.Increment"/> and no bounds does. The key
    /// keeps its lease or TTL. The result is a <see cref="KvUpdateResult"/>.
    /// </summary>
    public static KvOperation Increment(KvBytes key, long delta = 1) => Update(key, KvUpdate.Increment(delta));

    /// <summary>Deletes a key if it exists. The result is a <see cref="KvDeleteResult"/>.</summary>
    public static KvOperation Delete(KvBytes key, KvPrevious previous = KvPrevious.Left) =>
        new(new V1.TransactionOperation
    {
        Delete = new V1.TransactionDelete { Key = Bytes(key), ReturnPrevious = previous == KvPrevious.Returned },
    });

    /// <summary>Deletes the keys in an interval. The result is a <see cref="KvDeleteResult"/>.</summary>
    /// <exception cref="KvInvalidArgumentException">Both bounds are empty, and the interval is not
    /// <see cref="KvRange.All"/>.</exception>
    public static KvOperation Delete(KvRange range, KvPrevious previous = KvPrevious.Left) =>
        DeleteInterval(CallOptionChecks.CheckDeletion(range), previous);

    /// <summary>Deletes an interval that the SDK has computed from intervals that it has checked.</summary>
    internal static KvOperation DeleteInterval(KvRange range, KvPrevious previous = KvPrevious.Left) =>
        new(new V1.TransactionOperation
    {
        Delete = new V1.TransactionDelete
        {
            Key = Bytes(range.Start), End = Bytes(range.End), ReturnPrevious = previous == KvPrevious.Returned,
        },
    });

    /// <summary>
    /// Runs a nested transaction. Its conditions see the state before the outer transaction wrote anything. The result
    /// is a <see cref="KvNestedResult"/>.
    /// </summary>
    public static KvOperation Nested(IEnumerable<KvCompare> when, IEnumerable<KvOperation> then,
        IEnumerable<KvOperation> otherwise)
    {
        var nested = new V1.TransactionRequest();
        nested.Compares.AddRange(when.Select(c => c.Condition));
        nested.Success.AddRange(then.Select(o => o.Message));
        nested.Failure.AddRange(otherwise.Select(o => o.Message));
        return new(new V1.TransactionOperation { Transaction = nested });
    }

    /// <summary>
    /// Sets, extends or clears the TTL of an existing key, and keeps its value. A new TTL replaces the key's lease, but
    /// after the TTL is cleared, a leased key still expires with its lease. If the key does not exist, the transaction
    /// fails with <see cref="KvPreconditionFailedException"/>. The result is a <see cref="KvPutResult"/>.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="timeToLive">The new TTL, counted from this write, or null to clear the TTL.</param>
    /// <exception cref="KvInvalidArgumentException">The TTL is not positive or is too long.</exception>
    public static KvOperation SetTimeToLive(KvBytes key, TimeSpan? timeToLive) => new(new V1.TransactionOperation
    {
        Put = new V1.TransactionPut
        {
            Key = Bytes(key), KeepValue = true, KeepLease = timeToLive is null,
            TtlMs = timeToLive is { } given ? KeyTtl.ToMilliseconds(given) : 0,
        },
    });

    /// <summary>
    /// Returns a copy of this put or update that sets a TTL, as <see cref="KvWriteOptions.TimeToLive"/> does.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">This operation is not a put, the put has a lease, or the TTL is not
    /// positive or is too long.</exception>
    public KvOperation WithTimeToLive(TimeSpan timeToLive)
    {
        var put = CopyOfPut();
        put.TtlMs = KeyTtl.ToMilliseconds(timeToLive);
        return Of(put);
    }

    /// <summary>
    /// Returns a copy of this put that keeps the key's deadline, as <see cref="KvWriteOptions.KeepTimeToLive"/> does.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">This operation is not a put, or the put has a lease.</exception>
    public KvOperation KeepingTimeToLive()
    {
        var put = CopyOfPut();
        put.KeepTtl = true;
        return Of(put);
    }

    /// <summary>
    /// Returns a copy of this put that sets the key's version, as a restore does.
    /// </summary>
    /// <param name="version">As in <see cref="KvWriteOptions.Version"/>.</param>
    /// <exception cref="KvInvalidArgumentException">This operation is not a put, or is an atomic update.</exception>
    public KvOperation WithVersion(ulong version) => Message.Put is { Update: null } put
        ? Of(new V1.TransactionPut(put) { Version = version })
        : throw new KvInvalidArgumentException("Only a put accepts a version.");

    /// <summary>A put of the stored integer plus a delta.</summary>
    internal static KvOperation PutSum(KvBytes key, long delta, KvLeaseId lease) =>
        Of(new V1.TransactionPut { Key = Bytes(key), Increment = delta, Lease = lease.Value });

    /// <summary>Creates an update with the lease and the TTL of the options.</summary>
    internal static KvOperation UpdateWith(KvBytes key, KvUpdate update, KvWriteOptions? options) =>
        options is { ClearTimeToLive: true }
            ? throw new KvInvalidArgumentException("An atomic update cannot clear a TTL. Use SetTimeToLiveAsync.")
            : Update(key, update, options?.Lease ?? default)
                .WithTtl(options?.TimeToLive, options?.KeepTimeToLive ?? false);

    internal static KvOperation Of(V1.TransactionPut put) => new(new V1.TransactionOperation { Put = put });

    internal KvOperation WithTtl(TimeSpan? timeToLive, bool keepsTtl)
    {
        var put = timeToLive is { } given ? WithTimeToLive(given) : this;
        return keepsTtl ? put.KeepingTimeToLive() : put;
    }

    private V1.TransactionPut CopyOfPut() => Message.Put switch
    {
        null => throw new KvInvalidArgumentException("Only a put accepts a TTL."),
        { Lease: not 0 } or { KeepLease: true } =>
            throw new KvInvalidArgumentException("A key cannot have both a lease and a TTL."),
        var put => put.Clone(),
    };

    private static ByteString Bytes(KvBytes bytes) => UnsafeByteOperations.UnsafeWrap(bytes.Memory);
}

/// <summary>Whether a write in a transaction returns the previous entries.</summary>
public enum KvPrevious
{
    /// <summary>The result omits the previous entries.</summary>
    Left,
    /// <summary>The result includes the previous entries.</summary>
    Returned,
}
