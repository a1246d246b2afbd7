using System.Globalization;

namespace KvStore.Server.Configuration;

/// <summary>A user's rate limit on one node, in operations and bytes per second. 0 means no limit.</summary>
internal readonly record struct UserRateLimit(int Operations, long Bytes)
{
    public const string Expected =
        "expected comma-separated USER=OPERATIONS/BYTES entries with each user listed once, such as "
        + "batch=500/1MiB,web=0/0";

    public bool IsUnlimited => this == default;

    /// <summary>
    /// Parses <see cref="KvStoreServerOptions.SharesOfUsers"/>. Returns null if the text is malformed.
    /// </summary>
    public static Dictionary<string, UserRateLimit>? ParseList(string text)
    {
        var limits = new Dictionary<string, UserRateLimit>(StringComparer.Ordinal);
        foreach (var item in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            if (item.Split('=', StringSplitOptions.TrimEntries) is not [{ Length: > 0 } user, var amounts]
                || Parse(amounts) is not { } limit || !limits.TryAdd(user, limit))
                return null;
        }

        return limits;
    }

    private static UserRateLimit? Parse(string text) =>
        text.Split('/', StringSplitOptions.TrimEntries) is [var count, var size]
        && int.TryParse(count, NumberStyles.None, CultureInfo.InvariantCulture, out var operations)
        && SettingUnit.Of(nameof(Bytes))!.TryParse(size, out var bytes) && bytes >= 0
            ? new UserRateLimit(operations, bytes) : null;
}
