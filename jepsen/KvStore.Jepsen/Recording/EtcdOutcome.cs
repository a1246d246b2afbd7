using System.Net.Sockets;
using Grpc.Core;
using KvStore.Etcd;

namespace KvStore.Jepsen.Recording;

/// <summary>Classifies the errors of writes through the etcd API.</summary>
internal static class EtcdOutcome
{
    /// <summary>
    /// Whether the outcome of a failed write is unknown. A write certainly had no effect only if it was never sent, or
    /// if the node found no leader.
    /// </summary>
    public static bool IsUnknown(RpcException error) =>
        !EtcdError.NoLeader.Matches(error)
        && error.Status.DebugException?.GetBaseException()
            is not SocketException { SocketErrorCode: SocketError.ConnectionRefused };
}
