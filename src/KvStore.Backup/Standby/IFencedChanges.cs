using KvStore.Backup.Restores;
using KvStore.Client;

namespace KvStore.Backup.Standby;

/// <summary>
/// Changes everything in a standby except its keys. Every call is idempotent, and throws
/// <see cref="KvPreconditionFailedException"/> if the role has a greater fence than the given one.
/// </summary>
internal interface IFencedChanges
{
    /// <summary>Creates keyspaces or updates their definitions. It does not wait for index builds.</summary>
    Task DefineAsync(ulong fence, List<RestoredKeyspace> keyspaces, CancellationToken cancellationToken);

    /// <summary>Warns of each index that is not ready.</summary>
    Task ReportIndexesAsync(CancellationToken cancellationToken);

    Task DropAsync(ulong fence, KvKeyspaceInfo keyspace, CancellationToken cancellationToken);

    /// <inheritdoc cref="Client.Standby.IKvStandby.ReplaceUsersAsync"/>
    Task ReplaceUsersAsync(ulong fence, byte[] exported, CancellationToken cancellationToken);

    /// <inheritdoc cref="KvCluster.PrepareRestoreAsync"/>
    Task PrepareRestoreAsync(ulong fence, ulong revision, IEnumerable<KvLeaseId> leases,
        IReadOnlyDictionary<string, ulong> etcdRevisions, CancellationToken cancellationToken);
}
