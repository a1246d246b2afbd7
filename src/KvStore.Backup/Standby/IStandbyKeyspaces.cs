using KvStore.Backup.Files;
using KvStore.Backup.Restores;
using KvStore.Client;

namespace KvStore.Backup.Standby;

/// <summary>Changes the keyspaces of a standby. Every call is idempotent.</summary>
internal interface IStandbyKeyspaces
{
    /// <summary>Creates keyspaces or updates their definitions, apart from their indexes.</summary>
    Task DefineAsync(List<RestoredKeyspace> keyspaces, CancellationToken cancellationToken);

    Task DropAsync(KvKeyspaceInfo keyspace, CancellationToken cancellationToken);

    /// <summary>Creates the indexes, and waits until the unique ones are built.</summary>
    Task DeclareIndexesAsync(List<StoredKeyspace> keyspaces, CancellationToken cancellationToken);
}
