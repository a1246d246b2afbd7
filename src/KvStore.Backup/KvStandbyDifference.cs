using KvStore.Client;

namespace KvStore.Backup;

/// <summary>A key in which a standby differs from its primary.</summary>
/// <param name="Keyspace">The keyspace of the key.</param>
/// <param name="Key">The key.</param>
/// <param name="Description">How the standby's key differs, such as <c>is missing</c>.</param>
public sealed record KvStandbyDifference(string Keyspace, KvBytes Key, string Description);
