using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal;

/// <summary>
/// Validates the options of reads and writes. Each method throws <see cref="KvInvalidArgumentException"/> for an
/// invalid option.
/// </summary>
internal static class CallOptionChecks
{
    private const int FenceNameBytesMax = 4096;

    public static KvScanOptions Checked(KvScanOptions options)
    {
        if (options.PageSize < 0)
            throw new KvInvalidArgumentException(
                $"{nameof(KvScanOptions.PageSize)} is {options.PageSize}; it must not be negative.");
        if (options.Limit < 0)
            throw new KvInvalidArgumentException(
                $"{nameof(KvScanOptions.Limit)} is {options.Limit}; it must not be negative.");
        if (options.Consistency == KvConsistency.Bounded) StalenessOf(options.MaxStaleness);
        return options;
    }

    public static void CheckWrite(OperationKind kind, KvWriteOptions options)
    {
        if (options is { Lease.IsNone: false } && kind != OperationKind.Put)
            throw new KvInvalidArgumentException($"{nameof(KvWriteOptions.Lease)} can be set only for a put.");
        if (options is { Version: not 0 } && kind != OperationKind.Put)
            throw new KvInvalidArgumentException($"{nameof(KvWriteOptions.Version)} can be set only for a put.");
        // Validate the version in the client, because a node would refuse the whole batch that contains this write,
        // including the writes of other callers.
        if (options is { Version: > long.MaxValue })
            throw new KvInvalidArgumentException(
                $"{nameof(KvWriteOptions.Version)} is {options.Version}; the limit is {long.MaxValue}.");
        if (options is { Lease.IsNone: false }) RefuseTtl(options, "A key cannot have both a lease and a TTL.");
        CheckClearing(options);
    }

    public static void CheckClearing(KvWriteOptions? options)
    {
        if (options is { ClearTimeToLive: true }) RefuseTtl(options, "A write cannot clear a TTL and set or keep it.");
    }

    /// <summary>Refuses an interval that contains all keys, unless it is <see cref="KvRange.All"/>.</summary>
    public static KvRange CheckDeletion(KvRange range) => range is { Start.Length: 0, End.Length: 0, IsAll: false }
        ? throw new KvInvalidArgumentException(
            "The prefix or both bounds of a deletion are empty, as if a variable were not set. To delete all keys, "
            + "pass KvRange.All (see the upgrade steps of 0.10.0).")
        : range;

    public static void RefuseTtl(KvWriteOptions? options, string message)
    {
        if (options is { TimeToLive: not null } or { KeepTimeToLive: true })
            throw new KvInvalidArgumentException(message);
    }

    public static byte[] LockNameOf(KvFence fence)
    {
        var name = Utf8Text.BytesOf(fence.Lock ?? "", "lock name of the fence");
        if (name.Length is 0 or > FenceNameBytesMax)
            throw new KvInvalidArgumentException(
                $"{nameof(KvWriteOptions.Fence)} names a lock of {name.Length} bytes; it must have 1 to "
                + $"{FenceNameBytesMax}.");
        return fence.Token != 0
            ? name : throw new KvInvalidArgumentException(
                $"{nameof(KvWriteOptions.Fence)} has token 0; fencing tokens start at 1.");
    }

    public static uint StalenessOf(TimeSpan staleness) =>
        staleness >= TimeSpan.FromMilliseconds(1) && staleness.TotalMilliseconds <= uint.MaxValue
        ? (uint)staleness.TotalMilliseconds
        : throw new KvInvalidArgumentException(
            $"{nameof(KvReadOptions.MaxStaleness)} is {staleness}; it must be between 1 ms and 49 days.");
}
