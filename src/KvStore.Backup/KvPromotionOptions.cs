namespace KvStore.Backup;

/// <summary>Options for the promotion of a standby.</summary>
public sealed record KvPromotionOptions
{
    /// <summary>
    /// The time up to which the standby catches up, if the backup reaches that far. A delayed standby requires it. The
    /// default, null, applies all complete seconds.
    /// </summary>
    public DateTimeOffset? RecoveryPoint { get; init; }

    /// <summary>
    /// Whether a promotion without the backup location accepts a second that the follower has applied only in part.
    /// </summary>
    public bool AllowTornTransactions { get; init; }
}
