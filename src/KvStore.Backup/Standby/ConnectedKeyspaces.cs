using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Client;

namespace KvStore.Backup.Standby;

/// <summary>Changes the keyspaces of a real standby through the SDK.</summary>
internal sealed class ConnectedKeyspaces(IKvClient client, TimeProvider time, Notices notices) : IStandbyKeyspaces
{
    private readonly KeyspaceRestorer _restorer = new(client, RestoreTarget.WholeCluster, time, notices);

    public async Task DefineAsync(List<RestoredKeyspace> keyspaces, CancellationToken cancellationToken)
    {
        await _restorer.PrepareAsync(keyspaces, cancellationToken).ConfigureAwait(false);
        await _restorer.SetLimitsAsync(keyspaces, cancellationToken).ConfigureAwait(false);
        var map = await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        foreach (var own in map.Keyspaces.Where(own => own.QuotaBytes is not null))
            if (keyspaces.Exists(each => each.Definition.Name == own.Name && each.Definition.QuotaBytes == 0))
                await client.Keyspaces.SetQuotaAsync(own.Name, null, cancellationToken).ConfigureAwait(false);
    }

    public Task DropAsync(KvKeyspaceInfo keyspace, CancellationToken cancellationToken) =>
        client.Keyspaces.DropAsync(keyspace, cancellationToken);

    public async Task DeclareIndexesAsync(List<StoredKeyspace> keyspaces, CancellationToken cancellationToken)
    {
        await IndexRestorer.DeclareAsync(client, keyspaces, RestoreTarget.WholeCluster, notices, cancellationToken)
            .ConfigureAwait(false);
        foreach (var keyspace in keyspaces)
        {
            var indexes = keyspace.Indexes?.Select(index => index.ToDefinition(Convert.FromHexString(index.Prefix)));
            foreach (var index in indexes?.Where(index => index.IsUnique) ?? [])
            {
                try
                {
                    await client.Keyspace(keyspace.Name).Indexes.CreateAsync(index, null, cancellationToken)
                        .ConfigureAwait(false);
                }
                catch (KvException e) when (e is KvPreconditionFailedException or KvInvalidArgumentException)
                {
                    // The source cannot have had this index ready either, unless transactions were torn.
                    notices.Warn($"the unique index '{index.Name}' is not enforced: {e.Message}");
                }
            }
        }
    }
}
