namespace KvStore.Client;

/// <summary>The options for dropping a keyspace with <see cref="IKvKeyspaces"/>.</summary>
public sealed record KvKeyspaceDropOptions
{
    /// <summary>
    /// Whether roles keep the permissions that name the keyspace, which then apply to any later keyspace of that name.
    /// Use it to restore the keyspace for the same users.
    /// </summary>
    public bool KeepGrants { get; init; }
}
