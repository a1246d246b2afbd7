using KvStore.Etcd.Translation;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Guards;
using KvStore.Server.Leases;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd.Keys;

/// <summary>As in etcd, a caller may put a key on a lease only if it may write the lease's other keys.</summary>
internal sealed class LeasedPutAuthorizer(LeaseAccess access)
{
    /// <exception cref="NodeException">The caller may not use the lease, or the leader does not answer.</exception>
    public async ValueTask CheckAsync(EtcdKeyspace keyspace, long lease, RequestContext context)
    {
        if (lease != 0 && !access.MayWriteAll(context, keyspace.Name)
            && await access.RefusalAsync(context, (ulong)lease, LeaseUse.Attach,
                new LeaseKeyspace(keyspace.Range.Keyspace, keyspace.Name, keyspace.Group)).ConfigureAwait(false)
                is { } refusal)
            throw new NodeException(refusal);
    }

    /// <summary>Checks each lease in both branches, including nested transactions.</summary>
    public async ValueTask CheckAsync(EtcdKeyspace keyspace, TxnRequest request, RequestContext context)
    {
        if (!TxnTranslation.Contains(request, static operation => operation.RequestPut is { Lease: not 0 })) return;
        foreach (var lease in LeasesOf(request).Distinct())
            await CheckAsync(keyspace, lease, context).ConfigureAwait(false);
    }

    private static IEnumerable<long> LeasesOf(TxnRequest request) => request.Success.Concat(request.Failure)
        .SelectMany(each => each.RequestTxn is { } nested ? LeasesOf(nested) : [each.RequestPut?.Lease ?? 0]);
}
