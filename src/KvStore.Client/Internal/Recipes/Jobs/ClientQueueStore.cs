using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Snapshots;
using KvStore.Client.Transactions;
using KvStore.Protocol.Queues;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>Gives <see cref="QueueAdministration"/> access to the default keyspace of a client.</summary>
internal sealed class ClientQueueStore(IKvClient client) : IQueueStore
{
    public async IAsyncEnumerable<QueueEntry> ScanAsync(QueueInterval keys, int limit,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var entry in client.ScanAsync(RangeOf(keys), new() { Limit = limit }, cancellationToken)
            .ConfigureAwait(false))
            yield return EntryOf(entry);
    }

    public async Task<List<QueueEntry>> ListKeysAsync(QueueInterval keys, int limit,
        CancellationToken cancellationToken)
    {
        var entries = new List<QueueEntry>();
        var options = new KvScanOptions { Limit = limit, Content = KvScanContent.KeysOnly };
        await foreach (var entry in client.ScanAsync(RangeOf(keys), options, cancellationToken).ConfigureAwait(false))
            entries.Add(EntryOf(entry));
        return entries;
    }

    public Task<long> CountAsync(QueueInterval keys, CancellationToken cancellationToken) =>
        client.CountAsync(RangeOf(keys), cancellationToken: cancellationToken);

    public Task<long[]> CountEachAsync(QueueInterval[] intervals, CancellationToken cancellationToken)
    {
        var connection = ClientConnection.Of(client);
        var keyspace = connection.Keyspace(connection.Options.DefaultKeyspace);
        return new SnapshotScan(keyspace, KvScanOptions.Default)
            .CountEachAsync([.. intervals.Select(each => keyspace.Prefix.Add(RangeOf(each)))], cancellationToken);
    }

    public async Task<HashSet<string>?> FindHeldAsync(QueueKeys queue, IReadOnlyList<string> locks,
        CancellationToken cancellationToken)
    {
        try
        {
            return await new JobLockReader(client, queue.LockScope).FindHeldAsync(locks, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (KvUnavailableException)
        {
            // The locks belong to another group, whose outage must not hide the other counts.
            return null;
        }
    }

    public async Task<bool> DeleteAsync(QueueInterval keys, CancellationToken cancellationToken)
    {
        var delete = client.Transaction().Then(KvOperation.Delete(RangeOf(keys)));
        return (await delete.CommitAsync(cancellationToken).ConfigureAwait(false)).Delete(0).Deleted > 0;
    }

    public async Task<bool> MoveAsync(QueueEntry source, QueueInterval deleted, string target,
        CancellationToken cancellationToken)
    {
        var move = client.Transaction()
            .When(KvCompare.ModRevision(source.Key).EqualTo(source.ModRevision), KvCompare.Missing(target))
            .Then(KvOperation.Delete(RangeOf(deleted)), KvOperation.Put(target, new KvBytes(source.Value)));
        return (await move.CommitAsync(cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    private static KvRange RangeOf(QueueInterval keys) => new(keys.Start, keys.End);

    private static QueueEntry EntryOf(KvEntry entry) =>
        new(entry.Key.Memory, entry.Value.Memory, entry.ModRevision, entry.Version);
}
