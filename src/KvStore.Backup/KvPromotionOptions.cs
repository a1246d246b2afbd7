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

    /// <summary>
    /// Whether the promotion is only a test. The primary and its backup then keep running, and only clients that list
    /// no other site use the opened cluster. A trial can never become the primary, and requires cluster version 10.
    /// </summary>
    public bool IsTrial { get; init; }
}
