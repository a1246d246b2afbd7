using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Server.Tests.EndToEnd;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>Sends any request of the KV and Lease services to one server.</summary>
internal sealed class EtcdEndpoint(ChannelBase channel)
{
    private readonly KV.KVClient _keys = new(channel);
    private readonly Lease.LeaseClient _leases = new(channel);

    public async Task<Outcome> SendAsync(IMessage request)
    {
        var options = new CallOptions(deadline: DateTime.UtcNow + Patiently.Limit);
        try
        {
            return Outcome.Of(request switch
            {
                RangeRequest range => await _keys.RangeAsync(range, options),
                PutRequest put => await _keys.PutAsync(put, options),
                DeleteRangeRequest delete => await _keys.DeleteRangeAsync(delete, options),
                TxnRequest transaction => await _keys.TxnAsync(transaction, options),
                CompactionRequest compaction => await _keys.CompactAsync(compaction, options),
                LeaseGrantRequest grant => await _leases.LeaseGrantAsync(grant, options),
                LeaseRevokeRequest revoke => await _leases.LeaseRevokeAsync(revoke, options),
                LeaseTimeToLiveRequest query => await _leases.LeaseTimeToLiveAsync(query, options),
                LeaseLeasesRequest list => await _leases.LeaseLeasesAsync(list, options),
                LeaseKeepAliveRequest renewal => await RenewAsync(renewal, options),
                _ => throw new ArgumentOutOfRangeException(nameof(request)),
            });
        }
        catch (RpcException e)
        {
            return Outcome.Failure(e.Status);
        }
    }

    private async Task<IMessage> RenewAsync(LeaseKeepAliveRequest request, CallOptions options)
    {
        using var call = _leases.LeaseKeepAlive(options);
        await call.RequestStream.WriteAsync(request);
        await call.RequestStream.CompleteAsync();
        return Assert.Single(await call.ResponseStream.ReadAllAsync().ToListAsync());
    }
}
