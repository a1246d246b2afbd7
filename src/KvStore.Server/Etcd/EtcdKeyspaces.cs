using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd;

/// <summary>
/// Chooses the keyspace that serves a call of the etcd API: the port's keyspace, otherwise the user's, otherwise
/// "etcd". The port takes precedence, because a Kubernetes API server uses one certificate for all its stores. The
/// choice grants no access, since the caller's permissions are still checked in the chosen keyspace.
/// </summary>
internal sealed class EtcdKeyspaces(RangeResolver ranges, EtcdPortList ports, AccessGate gate)
{
    /// <summary>Names the keyspace that the relaying node has chosen for a relayed call.</summary>
    public const string RelayHeader = "kvstore-etcd-keyspace";

    private const string Default = "etcd";

    /// <exception cref="NodeException">
    /// The node has no cluster map yet, the cluster version is too old, or the keyspace does not exist.
    /// </exception>
    public EtcdKeyspace Of(RequestContext context) => Of(context.Request);

    /// <inheritdoc cref="Of(RequestContext)"/>
    public EtcdKeyspace Of(IncomingRequest request)
    {
        var caller = request.Caller ?? Caller.Unidentified;
        var name = NameOf(request, caller);
        var range = ranges.Resolve(name, default, null);
        var alarms = ranges.Map.Find(range.Keyspace)?.SpaceAlarms ?? [];
        return range.IsEtcd ? new EtcdKeyspace(name, range, caller) { RaisedAlarms = alarms }
            : throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"the keyspace '{name}' cannot be served through the etcd API, because it was not created with --etcd");
    }

    /// <exception cref="NodeException">The caller has permissions in several etcd keyspaces.</exception>
    public string NameOf(IncomingRequest request, Caller caller)
    {
        if (caller is { Kind: CallerKind.EtcdUser, Keyspace: { } own }) return own;
        return request.IsForwarded && request.Header(RelayHeader) is { Length: > 0 } relayed
            ? relayed : ports.KeyspaceOn(request.LocalPort) ?? NameOfUser(caller) ?? Default;
    }

    /// <summary>
    /// Returns the etcd keyspace that the user's permissions select, or null. Permissions in several etcd keyspaces are
    /// an error, so that granting a permission never redirects a running client.
    /// </summary>
    private string? NameOfUser(Caller caller)
    {
        if (Authorizer.PermissionsOf(gate.LastUsers, caller) is not { } rights) return null;
        string? named = null;
        foreach (var keyspace in ranges.Map.Keyspaces)
        {
            if (!keyspace.IsEtcd || !rights.Names(keyspace.Name)) continue;
            if (named is not null)
                throw new NodeException(NodeErrorCode.FailedPrecondition,
                    $"user {caller.Name} has permissions in the etcd keyspaces '{named}' and '{keyspace.Name}'; "
                    + "connect to a port that the setting EtcdPorts assigns to one of them");
            named = keyspace.Name;
        }
        return named;
    }
}
