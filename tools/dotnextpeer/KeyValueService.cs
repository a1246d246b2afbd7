using DotNext.Net.Cluster.Consensus.Raft;
using Grpc.Core;
using KvStore.DotNextPeer.Etcd;

namespace KvStore.DotNextPeer;

/// <summary>Serves etcd's Put and single-key Range calls on the leader.</summary>
internal sealed class KeyValueService(RaftCluster cluster, PeerStore store) : KV.KVBase
{
    public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
    {
        await OnLeaderAsync(
            async () =>
                await cluster.ReplicateAsync(PeerStore.Encode(request.Key, request.Value),
                    token: context.CancellationToken));
        return new PutResponse();
    }

    public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
    {
        await OnLeaderAsync(async () =>
        {
            if (cluster.LeadershipToken.IsCancellationRequested) throw new NotLeaderException();
            await cluster.ApplyReadBarrierAsync(ReadBarrierType.Strong, context.CancellationToken);
        });
        var response = new RangeResponse();
        if (store.Find(request.Key) is { } value) response.Kvs.Add(new KeyValue { Key = request.Key, Value = value });
        response.Count = response.Kvs.Count;
        return response;
    }

    private static async Task OnLeaderAsync(Func<Task> call)
    {
        try
        {
            await call();
        }
        catch (Exception e) when (e is NotLeaderException or QuorumUnreachableException)
        {
            throw new RpcException(new Status(StatusCode.FailedPrecondition, "this node does not lead"));
        }
    }
}
