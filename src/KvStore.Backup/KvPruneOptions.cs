namespace KvStore.Backup;

/// <summary>The retention policy for pruning. A backup is deleted only if both limits allow it.</summary>
public sealed record KvPruneOptions
{
    /// <summary>The upper limit of <see cref="KeepFor"/>: 36,500 days.</summary>
    public static readonly TimeSpan KeepForMax = TimeSpan.FromDays(36_500);

    /// <summary>
    /// A backup is deleted only if this many newer, intact backups of its cluster each cover all its keyspaces. The
    /// default and the minimum is 1.
    /// </summary>
    public int KeepCount { get; init; } = 1;

    /// <summary>
    /// The retention period. Pruning keeps everything that is needed to restore a state of this age. The default is
    /// zero.
    /// </summary>
    public TimeSpan KeepFor { get; init; }

    /// <summary>Reports what would be deleted without deleting anything.</summary>
    public bool DryRun { get; init; }

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(KeepCount, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(KeepFor, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(KeepFor, KeepForMax);
    }
}
