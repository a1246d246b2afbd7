using KvStore.Client;

namespace KvStore.Backup;

/// <summary>Selects the keys of a partial restore and their destination, which must hold no keys.</summary>
/// <param name="Prefix">The prefix of the keys to restore. The empty prefix selects the whole keyspace.</param>
public sealed record KvRestorePrefix(KvBytes Prefix)
{
    /// <summary>The keyspace of the keys in the backup. The default is <c>default</c>.</summary>
    public string Keyspace { get; init; } = "default";

    /// <summary>Replaces <see cref="Prefix"/> in the restored keys. The default, null, keeps their names.</summary>
    public KvBytes? TargetPrefix { get; init; }

    /// <summary>The keyspace that receives the keys. The default, null, is <see cref="Keyspace"/>.</summary>
    public string? TargetKeyspace { get; init; }
}
