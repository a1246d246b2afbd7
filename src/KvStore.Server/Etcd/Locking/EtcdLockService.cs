using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3.Locking;

namespace KvStore.Server.Etcd.Locking;

/// <summary>Implements v3lockpb.Lock.</summary>
internal sealed class EtcdLockService(ClaimQueues queues) : KvStore.Etcd.V3.Locking.Lock.LockBase
{
    public override async Task<LockResponse> Lock(LockRequest request, ServerCallContext context)
    {
        var (header, claim) =
            await queues.AcquireAsync(request.Name, request.Lease, ByteString.Empty, context).ConfigureAwait(false);
        return claim is not null ? new LockResponse { Header = header, Key = claim.Key }
            : throw new RpcException(new Status(StatusCode.Unknown, "mutex: session is expired"));
    }

    public override async Task<UnlockResponse> Unlock(UnlockRequest request, ServerCallContext context) =>
        new() { Header = (await queues.DeleteAsync(request.Key, context).ConfigureAwait(false)).Header };
}
