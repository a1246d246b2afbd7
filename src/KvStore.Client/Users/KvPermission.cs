namespace KvStore.Client.Users;

/// <summary>A right on keys.</summary>
/// <param name="Access">What may be done.</param>
/// <param name="Keys">With which keys: <see cref="KvRange.Prefix"/>, <see cref="KvRange.All"/>, any interval.</param>
/// <param name="Keyspace">Where they lie; <see cref="AllKeyspaces"/> for all.</param>
public sealed record KvPermission(KvAccess Access, KvRange Keys, string Keyspace = "default")
{
    /// <summary>Stands for every keyspace.</summary>
    public const string AllKeyspaces = "*";

    /// <summary>A right on the locks and elections whose names begin with <paramref name="prefix"/>.</summary>
    public static KvPermission OnLocks(KvAccess access, string prefix) =>
        new(access, KvRange.Prefix($"lock/{prefix}"), "system");
}
