using KvStore.Client;

namespace KvStore.Backup;

/// <summary>
/// Selects the keys of a change feed and where it starts. Without <see cref="ResumeFrom"/> and <see cref="From"/>, the
/// feed starts with a <see cref="KvChangeFeedBatch.Reset"/> and a put for every stored key.
/// </summary>
public sealed record KvChangeFeedOptions
{
    /// <summary>The keyspace of the keys. The default is <c>default</c>.</summary>
    public string Keyspace { get; init; } = "default";

    /// <summary>The prefix of the keys, which the events do not remove. The default selects all keys.</summary>
    public KvBytes Prefix { get; init; }

    /// <summary>Resumes after a position that a feed of the same backup, keyspace and prefix has returned.</summary>
    public KvChangeFeedPosition? ResumeFrom { get; init; }

    /// <summary>
    /// Starts with the changes of this second, which a restore to the same recovery point leaves out. It cannot be
    /// combined with <see cref="ResumeFrom"/>.
    /// </summary>
    public DateTimeOffset? From { get; init; }

    /// <summary>
    /// Whether the feed waits for new changes until it is cancelled, and retries failures of the storage. By default,
    /// it ends when it has caught up with the backup.
    /// </summary>
    public bool Follow { get; init; }

    internal void Validate()
    {
        ArgumentException.ThrowIfNullOrEmpty(Keyspace);
        if (ResumeFrom is not null && From is not null)
            throw new ArgumentException("A change feed starts either at a position or at a time.", nameof(From));
    }
}
