using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>What of a backup goes where.</summary>
/// <param name="Keyspace">Only this keyspace's keys; null: all, each into its own.</param>
/// <param name="Prefix">Only keys that begin with it.</param>
/// <param name="Into">The keyspace that gets them.</param>
/// <param name="As">What stands in the prefix's place.</param>
internal sealed record RestoreTarget(string? Keyspace, KvBytes Prefix, string? Into, KvBytes As)
{
    /// <summary>Everything, into an empty cluster.</summary>
    public static readonly RestoreTarget WholeCluster = new(null, default, null, default);

    public bool IsWhole => Keyspace is null;

    public bool Takes(string keyspace) => IsWhole || keyspace == Keyspace;

    /// <summary>The key's new name; null: it is left out.</summary>
    public KvBytes? NameOf(KvBytes key)
    {
        if (!key.Span.StartsWith(Prefix.Span)) return null;
        return Prefix == As ? key : (byte[])[.. As.Span, .. key.Span[Prefix.Length..]];
    }
}
