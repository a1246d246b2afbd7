using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client.Repair;

/// <summary>
/// Lists and removes the keys that are corrupt on all replicas. The calls require the admin permission on the
/// cluster. Thread-safe.
/// </summary>
public sealed class KvLostKeys
{
    private readonly KvClient _client;
    private readonly RetryingCalls _calls;

    internal KvLostKeys(KvClient client) => (_client, _calls) = (client, new RetryingCalls(client));

    /// <summary>Lists the lost keys that reads and verifications have found in a group.</summary>
    /// <param name="group">The group's id.</param>
    /// <param name="limit">The maximum number of items.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The group does not exist.</exception>
    public async Task<KvLostKeyList> ListAsync(ulong group, int limit = int.MaxValue,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);

        var (keys, unconfirmed, position) = (new List<KvLostKey>(), new SortedSet<ulong>(), ByteString.Empty);
        do
        {
            var request = new ListLostKeysRequest { GroupId = group, PageToken = position };
            var page = await CallAsync("list_lost_keys", $"list the lost keys of group {group}", group,
                (service, options) => service.ListLostKeysAsync(request, options), cancellationToken)
                .ConfigureAwait(false);
            keys.AddRange(page.Keys.Take(limit - keys.Count).Select(lost => new KvLostKey(lost)));
            unconfirmed.UnionWith(page.UnconfirmedNodes);
            position = page.NextPageToken;
        }
        while (!position.IsEmpty && keys.Count < limit);

        return new KvLostKeyList(keys, [.. unconfirmed]);
    }

    /// <summary>
    /// Deletes a group's keys whose current value is lost, and starts to rebuild the indexes that cover them. It also
    /// compacts the history of their ranges, even if a continuous backup has not saved it. Keys that are locked or
    /// being moved may stay, so repeat the call until <see cref="ListAsync"/> returns none.
    /// </summary>
    /// <param name="group">The group's id.</param>
    /// <param name="force">Whether to continue although a replica that is down or behind may have copies.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The group does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">A node may have intact copies, or the cluster accepts no
    /// writes.</exception>
    public async Task<KvAcceptedLoss> AcceptAsync(ulong group, bool force = false,
        CancellationToken cancellationToken = default)
    {
        var (deleted, indexes, position) = (0L, new List<string>(), ByteString.Empty);
        do
        {
            var request = new AcceptLossRequest { GroupId = group, PageToken = position, Force = force };
            var page = await CallAsync("accept_loss", $"accept the loss of keys in group {group}", group,
                (service, options) => service.AcceptLossAsync(request, options), cancellationToken)
                .ConfigureAwait(false);
            deleted += (long)page.DeletedKeys;
            indexes.AddRange(page.RebuiltIndexes);
            position = page.NextPageToken;
        }
        while (!position.IsEmpty);

        return new KvAcceptedLoss(deleted, [.. indexes.Distinct()]);
    }

    /// <summary>An attempt gets the whole timeout, because the leader waits for unresponsive replicas.</summary>
    private Task<T> CallAsync<T>(string operation, string what, ulong group,
        Func<Recovery.RecoveryClient, CallOptions, AsyncUnaryCall<T>> send, CancellationToken cancellationToken) =>
        _calls.CallAsync($"cluster.{operation}", what, group, _client.Options.Timeout,
            (invoker, options) => send(new Recovery.RecoveryClient(invoker), options).ResponseAsync, cancellationToken,
            attemptMax: _client.Options.Timeout);
}
