namespace KvStore.Backup;

/// <summary>Options for the follower of a standby.</summary>
public sealed record KvStandbyOptions
{
    /// <summary>How far the standby stays behind on purpose, as a guard against mistakes. The default is 0.</summary>
    public TimeSpan Delay { get; init; }

    /// <summary>Whether the standby keeps its own users and roles instead of those in the backup.</summary>
    public bool WithoutUsers { get; init; }
}
