using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Etcd;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Guards;

/// <summary>
/// Authenticates a caller before its request is read, so that an anonymous caller cannot make the node buffer and parse
/// large requests. The request itself is authorized later.
/// </summary>
internal sealed class EarlyAuthenticator(AccessGate gate, CallerAuthenticator callers, EtcdCallers etcdCallers)
{
    /// <exception cref="NodeException">The caller is not authenticated as a user.</exception>
    public async ValueTask RequireUserAsync(RequestContext call)
    {
        if (!gate.IsOn) return;
        var (request, isEtcd) = (call.Request, call.Method.Api == ApiKind.Etcd);
        try
        {
            // Identify the caller only once. For a stream, this already happened when the stream began.
            if (isEtcd && request.Caller is null) await etcdCallers.IdentifyAsync(call).ConfigureAwait(false);
            var caller = request.Caller ?? await callers.IdentifyAsync(request, request.Token).ConfigureAwait(false);
            await gate.RequireUserAsync(caller, call.MethodName, call.Method.Access.OnMetaGroupLoss,
                call.CancellationToken).ConfigureAwait(false);
        }
        catch (NodeException e) when (isEtcd)
        {
            throw EtcdErrors.Translate(e.Error, call);
        }
    }
}
