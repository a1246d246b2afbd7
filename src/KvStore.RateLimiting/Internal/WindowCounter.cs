using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using KvStore.Client;

namespace KvStore.RateLimiting.Internal;

/// <summary>The state of a window after a request.</summary>
/// <param name="Granted">Whether the requested permits were granted.</param>
/// <param name="Available">The number of permits that remain.</param>
/// <param name="Remaining">The time until the window closes, or null if the request did not read it.</param>
internal readonly record struct WindowState(bool Granted, long Available, TimeSpan? Remaining);

/// <summary>
/// Counts the used permits of the current time window in one key. The write that creates the key sets its TTL, and
/// later writes do not change it, so the window ends when the key expires. Rejected requests can raise the count above
/// the limit, but only after all permits have been granted.
/// </summary>
internal sealed class WindowCounter(IKvOperations keys, string name, string partition, KvFixedWindowOptions options)
{
    private const int PartitionBytesMax = 256;

    private readonly KvReadOptions _read = new() { Timeout = options.Timeout };
    private readonly KvWriteOptions _write =
        new() { Timeout = options.Timeout, TimeToLive = options.Window, KeepTimeToLive = true };

    public KvBytes Key { get; } = KeyOf(options.Prefix + Uri.EscapeDataString(name), partition);

    public async Task<WindowState> TakeAsync(int permits, CancellationToken cancellationToken)
    {
        // Take a single permit with an atomic increment, which never conflicts with other instances. Larger requests
        // use compare-and-swap, because an increment that overshot the limit would use up the remaining permits
        // although the request is rejected.
        if (permits == 1)
        {
            var count = (await keys.IncrementAsync(Key, 1, _write, cancellationToken).ConfigureAwait(false)).Value;
            if (count <= options.PermitLimit) return new(true, options.PermitLimit - count, null);
        }
        while (true)
        {
            var entry = await keys.GetAsync(Key, _read, cancellationToken).ConfigureAwait(false);
            var count = entry is { } found ? CountOf(found) : 0;
            var available = Math.Max(0, options.PermitLimit - count);
            // A request for no permits asks whether any are left.
            if (available < Math.Max(1, permits)) return new(false, available, entry?.TimeToLive ?? options.Window);
            if (permits == 0) return new(true, available, entry?.TimeToLive);
            var result = await keys.CompareAndSwapAsync(Key, KvExpectation.ModRevision(entry?.ModRevision ?? 0),
                (count + permits).ToString(CultureInfo.InvariantCulture), _write, cancellationToken)
                .ConfigureAwait(false);
            if (result.Swapped) return new(true, available - permits, entry?.TimeToLive);
        }
    }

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
