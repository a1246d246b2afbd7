using KvStore.Backup;
using KvStore.Client;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Runs;

namespace KvStore.Jepsen.Limits;

/// <summary>
/// The administrative operations, such as reseeding replicas and moving a range, that must still succeed when the
/// cluster is filled to its limits.
/// </summary>
internal sealed class LimitOperations(ProcessCluster cluster, KvClient client, ulong copyNode, string directory)
{
    private ulong _range, _home, _other;

    /// <summary>
    /// Moves the range with the test's keys to the group that stores the locks, so that a single group contains every
    /// kind of state.
    /// </summary>
    public async Task GatherAsync()
    {
        var map = await client.Cluster.MapAsync();
        var range = map.Ranges.Single(each => each is { Keyspace: "default", Keys.End.Length: 0 });
        (_range, _home) = (range.Id, (await client.Locks.DescribeAsync("any")).Group);
        _other = map.Ranges.First(each => each.Keyspace == "default" && each.Group != _home).Group;
        if (range.Group != _home) await MoveAsync(_home);
    }

    public async Task MoveThereAndBackAsync()
    {
        await MoveAsync(_other);
        await MoveAsync(_home);
    }

    /// <summary>Reseeds all replicas of one node, and waits until the new replicas are voters.</summary>
    public async Task CopyAsync()
    {
        var copies = new Dictionary<ulong, ulong>();
        foreach (var group in (await client.Cluster.MapAsync()).Groups)
            copies[group.Id] = await client.Cluster.ReseedReplicaAsync(copyNode, group.Id);
        while ((await client.Cluster.MapAsync()).Groups.Any(group => group.Wanted.Count > 0 || !group.Replicas.Any(
            replica => replica.Node == copyNode && replica.Kind == KvReplicaKind.Voter
                && replica.Id >= copies[group.Id])))
            await Task.Delay(100);
    }

    public async Task BackUpAsync()
    {
        var location = Directory.CreateDirectory(Path.Combine(directory, "backup"));
        using (var store = new KvBackupStore(location.FullName))
        {
            await store.CreateBackupAsync(client);
            await store.VerifyAsync();
        }
        location.Delete(recursive: true);
    }

    /// <summary>Transfers leadership to the reseeded replicas, so that the following checks read their data.</summary>
    public async Task LeadFromCopiesAsync()
    {
        foreach (var group in (await client.Cluster.MapAsync()).Groups)
            await LeadFromCopyAsync(group.Id, attempts: 120);
    }

    private async Task LeadFromCopyAsync(ulong group, int attempts)
    {
        try
        {
            await client.Cluster.TransferLeadershipAsync(group, copyNode);
        }
        catch (KvException e) when (attempts > 1 && Nemeses.TransferNemesis.IsSickTarget(e))
        {
            // The copies may have made the node's disk so slow that the node takes no leaderships for a while.
            await Task.Delay(TimeSpan.FromSeconds(1));
            await LeadFromCopyAsync(group, attempts - 1);
        }
    }

    public Task<long> CountKeysAsync() => client.CountAsync(KvRange.All);

    public async Task CheckAsync(long keys)
    {
        if (await CountKeysAsync() is var found && found != keys)
            throw new InvalidOperationException($"The default keyspace has {found} keys instead of {keys}.");
        var nodes = await Task.WhenAll(cluster.Endpoints.Select(endpoint => client.Cluster.StatusAsync(endpoint)));
        if (ReplicaHashCheck.Difference(
            nodes.SelectMany(node => node.Replicas.Select(replica => ((int)node.NodeId, replica)))) is { } difference)
            throw new InvalidOperationException(difference);
    }

    /// <summary>
    /// Moves the range. The cluster aborts a move if a group stalls for a few seconds during the final write pause,
    /// which can happen on a busy machine, so such a move is started again.
    /// </summary>
    private async Task MoveAsync(ulong group)
    {
        try
        {
            await client.Cluster.MoveRangeAsync(_range, group);
        }
        catch (KvPreconditionFailedException e)
            when (e.Message.Contains("did not respond", StringComparison.Ordinal) && !Refusals.IsForMemory(e))
        {
            await MoveAsync(group);
        }
    }
}
