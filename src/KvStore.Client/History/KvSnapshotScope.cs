using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>The keys that an export or a full backup reads from one snapshot.</summary>
/// <param name="Keyspaces">The names of one or more keyspaces.</param>
/// <param name="Keys">The keys in each of these keyspaces.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvSnapshotScope(IReadOnlyList<string> Keyspaces, KvRange Keys)
{
    /// <summary>
    /// Whether the caller is authorized by the permission for backups. Otherwise it needs read permission on the keys.
    /// </summary>
    public bool IsBackup { get; init; }
}
