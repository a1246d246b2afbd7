using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>Selects the keys of a backup and maps them to their place in the target cluster.</summary>
/// <param name="Keyspace">The keyspace to restore, or null to restore every keyspace into itself.</param>
/// <param name="Prefix">Only keys with this prefix are restored.</param>
/// <param name="Into">The keyspace that receives the keys.</param>
/// <param name="As">The prefix that replaces <paramref name="Prefix"/>.</param>
internal sealed record RestoreTarget(string? Keyspace, KvBytes Prefix, string? Into, KvBytes As)
{
    /// <summary>Restores everything into an empty cluster.</summary>
    public static readonly RestoreTarget WholeCluster = new(null, default, null, default);

    /// <inheritdoc cref="KvRestoreOptions.SkipExpired"/>
    public bool SkipsExpired { get; init; }

    /// <inheritdoc cref="KvRestoreOptions.Backup"/>
    public string? Backup { get; init; }

    /// <summary>The id of the cluster that receives a prefix, whose own backups are never foreign.</summary>
    public string? ClusterId { get; init; }

    public bool IsWholeCluster => Keyspace is null;

    public bool Includes(string keyspace) => IsWholeCluster || keyspace == Keyspace;

    /// <summary>Returns the key's name in the target, or null if the key is not restored.</summary>
    public KvBytes? Map(KvBytes key)
    {
        if (!key.Span.StartsWith(Prefix.Span)) return null;
        return Prefix == As ? key : (byte[])[.. As.Span, .. key.Span[Prefix.Length..]];
    }
}
