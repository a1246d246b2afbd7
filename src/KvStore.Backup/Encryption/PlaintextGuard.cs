using KvStore.Backup.Catalog;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Backup.Encryption;

/// <summary>Refuses a backup without a key if the cluster or the newest backup of the location is encrypted.</summary>
internal sealed class PlaintextGuard(IKvClient client, IBackupStorage storage, TimeProvider time)
{
    private const string Remedy = "provide its encryption key (kvctl: --key-file), or ask for plain text "
        + "(AllowPlaintext; kvctl: --allow-plaintext). See the upgrade steps of 0.10.0.";

    /// <summary>How long the other nodes may take after the first one has answered.</summary>
    private static readonly TimeSpan LateAnswerMax = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan RecheckInterval = TimeSpan.FromMinutes(1);

    /// <exception cref="KvBackupException">The cluster or the newest backup is encrypted.</exception>
    /// <exception cref="KvException">No node has reported whether it encrypts its data.</exception>
    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        var catalog = await BackupCatalog.ReadAsync(storage, cancellationToken).ConfigureAwait(false);
        if (catalog.Finished is [.., { Manifest.Key: not null } newest])
            throw new KvBackupException(KvBackupError.InvalidArgument, $"{newest.Folder.Path} is encrypted: {Remedy}");

        await CheckNodesAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Runs until a node begins to encrypt its data, or until it is cancelled.</summary>
    /// <exception cref="KvBackupException">The cluster is encrypted.</exception>
    public async Task WatchAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(RecheckInterval, time, cancellationToken).ConfigureAwait(false);
            try
            {
                await CheckNodesAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (KvException e) when (e.IsTransient)
            {
                // The backup reports an unavailable cluster itself, and the next round asks again.
            }
        }
    }

    private async Task CheckNodesAsync(CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        var nodes = map.Nodes.Where(node => node.State is not (KvNodeState.Expected or KvNodeState.Lost));

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var requests = nodes.Select(node => AwaitAsync(client.Cluster.StatusAsync(node.ClientAddress, limit.Token)))
            .ToList();

        // Behind a load balancer or a forwarded port, the addresses in the map may be unreachable.
        if (client.Cluster is KvCluster cluster) requests.Add(AwaitAsync(cluster.StatusOfAnyNodeAsync(limit.Token)));

        Task all = Task.WhenAll(requests);
        await all.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // Any answer suffices, because a backup must work while some nodes are down.
        var answers = requests.Where(request => request.IsCompletedSuccessfully).Select(each => each.Result).ToList();
        if (answers.Count == 0) await all.ConfigureAwait(false);

        if (answers.Find(status => status.Encryption is { IsEnabled: true }) is { } encrypting)
            throw new KvBackupException(KvBackupError.InvalidArgument,
                $"node {encrypting.NodeId} encrypts its data, so the backup must be encrypted too: {Remedy}");

        async Task<KvNodeStatus> AwaitAsync(Task<KvNodeStatus> request)
        {
            var status = await request.ConfigureAwait(false);
            limit.ExpireAfter(LateAnswerMax);
            return status;
        }
    }
}
