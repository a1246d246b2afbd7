using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.RateLimiting.Internal;

/// <summary>The state of a window after a request.</summary>
/// <param name="Granted">Whether the requested permits were granted.</param>
/// <param name="Available">The number of permits that remain.</param>
/// <param name="Remaining">The time until the window closes, or null if the request did not read it.</param>
internal readonly record struct WindowState(bool Granted, long Available, TimeSpan? Remaining);

/// <summary>
/// Counts the used permits of the current time window in one key. The write that creates the key sets its TTL, and
/// later writes do not change it, so the window ends when the key expires.
/// </summary>
internal sealed class WindowCounter(IKvOperations keys, string name, string partition, KvFixedWindowOptions options)
{
    private const int PartitionBytesMax = 256;

    private readonly KvReadOptions _read = new() { Timeout = options.Timeout };
    private readonly KvWriteOptions _write = new() { Timeout = options.Timeout };

    public KvBytes Key { get; } = KeyOf(options.Prefix + Uri.EscapeDataString(name), partition);

    public async Task<WindowState> TakeAsync(int permits, CancellationToken cancellationToken)
    {
        // A request for no permits asks whether any are left.
        if (permits == 0)
        {
            var state = Rejection(await keys.GetAsync(Key, _read, cancellationToken).ConfigureAwait(false));
            return state with { Granted = state.Available > 0 };
        }
        // The limit is a condition instead of a bound of the increment, so that a rejection also returns the TTL.
        var result = await keys.Transaction()
            .When(KvCompare.IntegerValue(Key).AtMost(options.PermitLimit - permits))
            .Then(KvOperation.Increment(Key, permits).WithTimeToLive(options.Window).KeepingTimeToLive())
            .Else(KvOperation.Get(Key))
            .CommitAsync(_write, cancellationToken).ConfigureAwait(false);
        return result.Succeeded
            ? new(true, options.PermitLimit - result.Update(0).Number, null) : Rejection(result.Get(0).Entry);
    }

    private WindowState Rejection(KvEntry? entry) => entry is { } found
        ? new(false, Math.Max(0, options.PermitLimit - CountOf(found)), found.TimeToLive ?? options.Window)
        : new(false, options.PermitLimit, null);

    private static long CountOf(KvEntry entry) =>
        long.TryParse(entry.Value.Span, NumberStyles.None, CultureInfo.InvariantCulture, out var count)
            ? count
            : throw new KvPreconditionFailedException(
                $"The key '{entry.KeyText}' contains no counter. Delete it, or give the rate limiter another prefix.");

    /// <summary>
    /// Returns the key of a partition's counter. A long partition name is replaced by its hash, because the name often
    /// comes from an untrusted request and could exceed the key size limit.
    /// </summary>
    private static byte[] KeyOf(string limiter, string partition) => Encoding.UTF8.GetBytes(
        Encoding.UTF8.GetByteCount(partition) <= PartitionBytesMax
            ? $"{limiter}/{partition}"
            : $"{limiter}#{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(partition)))}");
}
