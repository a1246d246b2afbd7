namespace KvStore.Client;

/// <summary>Options of a snapshot.</summary>
public sealed record KvSnapshotOptions
{
    /// <summary>
    /// The timeout of taking the snapshot and of each read from it, or null for <see cref="KvClientOptions.Timeout"/>.
    /// </summary>
    public TimeSpan? Timeout { get; init; }
}
