using KvStore.Client;

namespace KvStore.Backup;

/// <summary>A key or a definition in which a standby differs from its primary.</summary>
/// <param name="Keyspace">The keyspace of the key, or empty for a definition.</param>
/// <param name="Key">The key, or empty for a definition.</param>
/// <param name="Description">How the standby differs, such as <c>is missing</c>.</param>
public sealed record KvStandbyDifference(string Keyspace, KvBytes Key, string Description)
{
    /// <summary>The keyspace, index, user or role that differs, such as <c>user 'ada'</c>, or null for a key.</summary>
    public string? Definition { get; init; }
}
