namespace KvStore.Client.Users;

/// <summary>A permission on an interval of keys.</summary>
/// <param name="Access">The allowed kinds of access.</param>
/// <param name="Keys">The keys: <see cref="KvRange.Prefix"/>, <see cref="KvRange.All"/> or any other interval.</param>
/// <param name="Keyspace">The keyspace of the keys, or <see cref="AllKeyspaces"/>.</param>
public sealed record KvPermission(KvAccess Access, KvRange Keys, string Keyspace = "default")
{
    /// <summary>The name that matches every keyspace.</summary>
    public const string AllKeyspaces = "*";

    /// <summary>
    /// Creates a permission on the locks and elections whose names start with <paramref name="prefix"/>.
    /// </summary>
    public static KvPermission OnLocks(KvAccess access, string prefix) =>
        new(access, KvRange.Prefix($"lock/{prefix}"), "system");
}
