namespace KvStore.Backup;

/// <summary>Options for running a continuous backup.</summary>
public sealed record KvContinuousBackupOptions
{
    /// <summary>
    /// How often new writes are stored, which determines the recovery point objective (RPO). The default is 5 seconds,
    /// and the maximum is one hour.
    /// </summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How often a full backup is taken. The default is 24 hours.</summary>
    public TimeSpan FullBackupInterval { get; init; } = TimeSpan.FromDays(1);

    /// <summary>
    /// The retention period. Recovery points up to this age are protected from pruning, and older data is pruned after
    /// each full backup. The default, null, prunes nothing.
    /// </summary>
    public TimeSpan? Retention { get; init; }

    /// <summary>The options of the full backups. Their keyspaces also apply to the log.</summary>
    public KvBackupOptions FullBackup { get; init; } = new();

    /// <summary>
    /// A callback that receives the earliest recovery point as soon as one exists, and again after each gap in the log.
    /// </summary>
    public Action<DateTimeOffset>? OnRestorable { get; init; }

    internal void Validate()
    {
        FullBackup.Validate();
        if (FullBackup.AllowPartial)
            throw new ArgumentException(
                "A log cannot build on a partial backup. Select the available keyspaces instead.", nameof(FullBackup));
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(Interval, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Interval, TimeSpan.FromHours(1));
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(FullBackupInterval, TimeSpan.Zero);
        if (Retention is not { } retention) return;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(retention, TimeSpan.Zero, nameof(Retention));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(retention, KvPruneOptions.KeepForMax, nameof(Retention));
    }
}
