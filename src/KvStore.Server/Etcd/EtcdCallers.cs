using Grpc.Core;
using KvStore.Server.Access;
using KvStore.Server.Accounts;

namespace KvStore.Server.Etcd;

/// <summary>Identifies the caller of the etcd API, who is a user of the cluster or of the called keyspace.</summary>
internal sealed class EtcdCallers(AccessGate gate, CallerAuthenticator callers, EtcdTokens tokens,
    EtcdKeyspaces keyspaces)
{
    private const string TokenHeader = "token";
    private const string Bearer = "Bearer ";

    /// <summary>Attaches the caller to the call, unless the gate is off.</summary>
    public ValueTask IdentifyAsync(ServerCallContext context) =>
        gate.IsOn ? AttachAsync(context) : ValueTask.CompletedTask;

    private async ValueTask AttachAsync(ServerCallContext context)
    {
        var http = context.GetHttpContext();
        var headers = http.Request.Headers;
        // etcd clients send a bare token. The native handlers expect a bearer token of a cluster user.
        var token = headers[TokenHeader].ToString() is { Length: > 0 } given ? given : headers.Authorization.ToString();
        if (token.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase)) token = token[Bearer.Length..];
        var isOfKeyspace = token.StartsWith(EtcdTokens.Prefix, StringComparison.Ordinal);
        if (token.Length > 0)
            (headers[TokenHeader], headers.Authorization) = (token, isOfKeyspace ? "" : Bearer + token);
        var caller = await callers.IdentifyAsync(http).ConfigureAwait(false);
        if (caller.Kind != CallerKind.EtcdUser)
        {
            var keyspace = keyspaces.NameOf(context, caller);
            caller = caller with { Keyspace = keyspace };
            // A token that the replaced etcd cluster issued must fail with the error that makes clients sign in again.
            if (tokens.Accepts(http)
                && (isOfKeyspace || (token.Length > 0 && gate.LastUsers is { IsEmpty: true, HasEtcdAuth: true })))
                caller = await tokens.ReadAsync(token, keyspace, caller, http).ConfigureAwait(false);
            else if (caller.Kind == CallerKind.Certificate) caller = ByCommonName(caller, keyspace);
        }
        http.Features.Set(caller);
    }

    /// <summary>A certificate names a user of the keyspace only if the cluster has no user of that name.</summary>
    private Caller ByCommonName(Caller caller, string keyspace) =>
        gate.LastUsers is var users && users.EtcdAuthOf(keyspace) is { Record.Enabled: true } auth
        && users.FindUser(caller.Name) is null && auth.FindUser(caller.Name) is { } user
            ? tokens.As(caller, keyspace, user.Name, user.Stamp) : caller;
}
