using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Shared.Indexes;

namespace KvStore.Backup.Standby;

/// <summary>Changes a real standby through the SDK.</summary>
internal sealed class ConnectedChanges(IKvClient standby, TimeProvider time, Notices notices) : IFencedChanges
{
    public async Task DefineAsync(ulong fence, List<RestoredKeyspace> keyspaces, CancellationToken cancellationToken)
    {
        var client = With(fence);
        var restorer = new KeyspaceRestorer(client, RestoreTarget.WholeCluster, time, notices);
        var map = await restorer.PrepareAsync(keyspaces, cancellationToken).ConfigureAwait(false);
        await restorer.SetLimitsAsync(keyspaces, cancellationToken).ConfigureAwait(false);
        var wanted = keyspaces.ConvertAll(keyspace => keyspace.Definition);
        foreach (var keyspace in wanted)
        {
            if (keyspace.QuotaBytes == 0 && map.Keyspaces.Any(own => own.Name == keyspace.Name && own.QuotaBytes > 0))
                await client.Keyspaces.SetQuotaAsync(keyspace.Name, null, cancellationToken).ConfigureAwait(false);
            var (indexes, kept) = (client.Keyspace(keyspace.Name).Indexes, keyspace.Indexes ?? []);
            foreach (var own in await indexes.ListAsync(cancellationToken: cancellationToken).ConfigureAwait(false))
                if (!kept.Exists(index => index.ToJson() == StoredIndexDefinition.Of(own.Definition).ToJson()))
                    await indexes.DropAsync(own.Definition.Prefix, own.Definition.Name, cancellationToken)
                        .ConfigureAwait(false);
        }
        // The new indexes come last, because the dropped ones may have to make room for them.
        foreach (var keyspace in wanted)
            foreach (var index in keyspace.Indexes ?? [])
                await client.Keyspace(keyspace.Name).Indexes
                    .BeginRestoreAsync(index.ToDefinition(Convert.FromHexString(index.Prefix)), cancellationToken)
                    .ConfigureAwait(false);
    }

    public async Task ReportIndexesAsync(CancellationToken cancellationToken)
    {
        var map = await standby.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        foreach (var name in map.Keyspaces.Where(keyspace => keyspace.Indexes.Count > 0).Select(each => each.Name))
        {
            var indexes = await standby.Keyspace(name).Indexes.ListAsync(cancellationToken: cancellationToken)
                .ConfigureAwait(false);
            foreach (var index in indexes.Where(index => index.State is KvIndexState.Building or KvIndexState.Failed))
                notices.Warn(IndexBuildWait.NameOf(name, index.Definition) + (index.Failure is { } failure
                    ? $" could not be built: {failure.Message}"
                    : " is being built, and cannot be used yet; kvctl index list shows the progress"));
        }
    }

    public Task DropAsync(ulong fence, KvKeyspaceInfo keyspace, CancellationToken cancellationToken) =>
        With(fence).Keyspaces.DropAsync(keyspace, cancellationToken);

    public Task ReplaceUsersAsync(ulong fence, byte[] exported, CancellationToken cancellationToken) =>
        With(fence).Cluster.Standby.ReplaceUsersAsync(exported, cancellationToken);

    public Task PrepareRestoreAsync(ulong fence, ulong revision, IEnumerable<KvLeaseId> leases,
        IReadOnlyDictionary<string, ulong> etcdRevisions, CancellationToken cancellationToken) =>
        With(fence).Cluster.PrepareRestoreAsync(revision, leases, etcdRevisions, cancellationToken);

    private IKvClient With(ulong fence) => standby.Cluster.Standby.WithFence(fence);
}
