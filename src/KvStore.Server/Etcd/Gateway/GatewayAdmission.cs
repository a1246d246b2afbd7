using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Access;

namespace KvStore.Server.Etcd.Gateway;

/// <summary>
/// Authenticates a gateway request before its body is read, because parsing JSON costs far more than sending it.
/// </summary>
/// <param name="requestBytesMax">The size limit of a request that may write.</param>
internal sealed class GatewayAdmission(AccessGate gate, EtcdCallers callers, int requestBytesMax)
{
    /// <summary>
    /// The body size limit for calls that need no sign-in. The largest such request holds a name and a password.
    /// </summary>
    private const int OpenBodyBytesMax = 64 << 10;

    /// <summary>
    /// Large enough for the base64 encoding of the largest write, or of gRPC's default limit of 4 MiB.
    /// </summary>
    private int BodyBytesMax => Math.Max(6 << 20, 2 * requestBytesMax);

    /// <summary>Returns the maximum size of the request's body.</summary>
    /// <exception cref="RpcException">The call requires a user, and the caller is not authenticated as one.</exception>
    public async ValueTask<int> AdmitAsync(IMethod method, ServerCallContext call)
    {
        var rule = EtcdRules.Of(method.ServiceName, method.Name);
        if (rule.Scope == Scope.Anybody || method.ServiceName is "etcdserverpb.Auth" or "etcdserverpb.Cluster")
            return OpenBodyBytesMax;
        if (!gate.IsOn) return BodyBytesMax;
        try
        {
            await callers.IdentifyAsync(call).ConfigureAwait(false);
            await gate.RequireUserAsync(Caller.Of(call), call.Method, rule.WhenCutOff, call.CancellationToken)
                .ConfigureAwait(false);
            return BodyBytesMax;
        }
        catch (NodeException e)
        {
            throw EtcdErrors.Translate(e.Error, call);
        }
    }
}
