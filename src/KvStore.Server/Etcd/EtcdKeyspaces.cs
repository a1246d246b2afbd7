using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Routes;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Etcd;

/// <summary>Chooses the keyspace that serves a call of the etcd API.</summary>
internal sealed class EtcdKeyspaces(RangeResolver ranges)
{
    /// <summary>Names the keyspace that the relaying node has chosen for a relayed call.</summary>
    public const string RelayHeader = "kvstore-etcd-keyspace";

    private const string Default = "etcd";
    private const uint ClusterVersionMin = 3;

    /// <exception cref="NodeException">
    /// The node has no cluster map yet, the cluster version is too old, or the keyspace does not exist.
    /// </exception>
    public EtcdKeyspace Of(ServerCallContext context)
    {
        var version = ranges.Map.ClusterVersion;
        if (version < ClusterVersionMin)
            throw new NodeException(new NodeError(NodeErrorCode.FailedPrecondition,
                $"the cluster version is {version}, but the etcd API requires version {ClusterVersionMin}: "
                + "run kvctl cluster upgrade"));
        var name = NameOf(context);
        var range = ranges.Resolve(name, default, null);
        return range.Colocation != Colocation.ByPrefix ? new EtcdKeyspace(name, range)
            : throw new NodeException(new NodeError(NodeErrorCode.FailedPrecondition,
                $"the keyspace '{name}' is sharded, so it cannot be served through the etcd API"));
    }

    private static string NameOf(ServerCallContext context)
    {
        var http = context.GetHttpContext();
        return Router.IsForwarded(http) && http.Request.Headers[RelayHeader].ToString() is { Length: > 0 } relayed
            ? relayed : Default;
    }
}
