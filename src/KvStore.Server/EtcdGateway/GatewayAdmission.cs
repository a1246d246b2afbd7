using Grpc.Core;
using KvStore.Server.Access;
using KvStore.Server.Guards;
using KvStore.Server.Requests;

namespace KvStore.Server.EtcdGateway;

/// <summary>
/// Authenticates a gateway request before its body is read, because parsing JSON costs far more than sending it.
/// </summary>
/// <param name="requestBytesMax">The size limit of a request that may write.</param>
internal sealed class GatewayAdmission(EarlyAuthenticator authenticator, int requestBytesMax)
{
    /// <summary>
    /// Large enough for the base64 encoding of the largest write, or of gRPC's default limit of 4 MiB.
    /// </summary>
    private int BodyBytesMax => Math.Max(6 << 20, 2 * requestBytesMax);

    /// <summary>Returns the maximum size of the request's body.</summary>
    /// <exception cref="RpcException">The call requires a user, and the caller is not authenticated as one.</exception>
    public async ValueTask<int> AdmitAsync(RequestContext call)
    {
        if (call.Method.Access.Scope == Scope.Anybody) return RequestLimits.OpenRequestBytesMax;
        await authenticator.RequireUserAsync(call).ConfigureAwait(false);
        return BodyBytesMax;
    }
}
