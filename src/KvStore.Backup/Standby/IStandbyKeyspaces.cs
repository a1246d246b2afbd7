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

    /// <summary>Creates the indexes, which the cluster builds once it is open.</summary>
    Task DeclareIndexesAsync(List<StoredKeyspace> keyspaces, CancellationToken cancellationToken);
}
