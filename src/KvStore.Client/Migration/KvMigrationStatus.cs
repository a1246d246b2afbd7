using System.ComponentModel;

namespace KvStore.Client.Migration;

/// <summary>The state of the migration into a keyspace.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Id">Identifies the migration, or is 0 if the keyspace has none.</param>
/// <param name="Source">The name of the source that was given when the migration began.</param>
/// <param name="BaseRevision">The revision of the initial copy. Every later write is loaded individually.</param>
/// <param name="Revision">All revisions up to this one are loaded.</param>
/// <param name="IsCompleted">Whether the keyspace has been opened to clients.</param>
/// <param name="Keys">The current number of keys in the keyspace.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvMigrationStatus(string Keyspace, ulong Id, string Source, ulong BaseRevision, ulong Revision,
    bool IsCompleted, long Keys)
{
    /// <summary>
    /// What a client needs to read the keyspace. Only <see cref="KvMigrations.DescribeAsync"/> reports it.
    /// </summary>
    public KvKeyspaceProtection Protection { get; init; }
}
