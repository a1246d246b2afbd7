using System.Globalization;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// The stored state of a rate limiter: the lease that represents the current window, and the number of permits granted
/// in that window. It is stored as the hexadecimal lease id, a space and the decimal count.
/// </summary>
/// <param name="Lease">The lease, whose expiry closes the window.</param>
/// <param name="Label">The stored text before the count.</param>
/// <param name="Given">The count.</param>
internal sealed record RateLimitWindow(KvLeaseId Lease, string Label, int Given)
{
    public static KvBytes Format(KvLeaseId lease, int given) =>
        string.Create(CultureInfo.InvariantCulture, $"{lease} {given}");

    /// <exception cref="KvPreconditionFailedException">The value is not the state of a rate limiter.</exception>
    public static RateLimitWindow Read(KvEntry entry)
    {
        var parts = entry.ValueText.Split(' ');
        return parts.Length == 2
            && ulong.TryParse(parts[0], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var window)
            && window != 0
            // int.TryParse ignores trailing NULs, but the server's increment does not, so it would be retried for ever.
            && parts[1].All(char.IsAsciiDigit)
            && int.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out var given)
            ? new RateLimitWindow(new KvLeaseId(window), $"{parts[0]} ", given)
            : throw new KvPreconditionFailedException($"The key '{entry.KeyText}' contains no rate limiter state.");
    }
}
