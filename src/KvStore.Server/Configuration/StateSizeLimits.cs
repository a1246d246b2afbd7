namespace KvStore.Server.Configuration;

/// <summary>
/// Keeps the state of a group below 2 GiB, because a checkpoint stores it as one message. The settings accept higher
/// values only so that the configurations of earlier releases remain valid.
/// </summary>
internal static class StateSizeLimits
{
    /// <summary>
    /// The limit for client sessions. It leaves room for the second copy of the sessions that a group stores during a
    /// range move.
    /// </summary>
    public const int SessionMebibytesMax = 512;

    /// <summary>
    /// The limit for leases. It can exceed 2 GiB because a stored lease takes only about a sixth of the size that is
    /// counted against this limit.
    /// </summary>
    public const int LeaseMebibytesMax = 4096;

    /// <summary>Lowers the settings that exceed these limits, and adds a warning for each.</summary>
    public static KvStoreServerOptions Apply(KvStoreServerOptions options)
    {
        var warnings = options.Warnings.ToList();
        return options with
        {
            SessionMebibytesMax = Lower(nameof(SessionMebibytesMax), options.SessionMebibytesMax, SessionMebibytesMax),
            LeaseMebibytesMax = Lower(nameof(LeaseMebibytesMax), options.LeaseMebibytesMax, LeaseMebibytesMax),
            Warnings = warnings,
        };

        int Lower(string setting, int value, int limit)
        {
            if (value > limit)
                warnings.Add($"{setting} {value}: the node uses {limit}, the most that a checkpoint can hold");
            return Math.Min(value, limit);
        }
    }
}
