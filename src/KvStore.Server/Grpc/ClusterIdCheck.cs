using System.Globalization;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Grpc;

/// <summary>
/// Refuses requests that carry the id of another cluster or a later generation. Requests without them are served. The
/// HTTP API returns both to each request that lacks them, so that a client learns them without a call of its own.
/// </summary>
internal sealed class ClusterIdCheck(string clusterId, Func<ClusterMap?> currentMap) : PipelineStage(StageScope.Request)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => call =>
    {
        Check(method, call.Context);
        return next(call);
    };

    private void Check(ApiMethod method, RequestContext context)
    {
        var (request, map) = (context.Request, currentMap());
        var (wanted, earliest) = (request.Header(CallHeaders.ClusterId) ?? "", GenerationOf(request));
        var (role, known) = (map?.Role, earliest ?? 0);
        // A node without a map does not know its generation yet, and serves no keys anyway.
        var own = map is null ? known : GenerationOf(role);
        var isNamed = wanted.Equals(clusterId, StringComparison.OrdinalIgnoreCase);
        if (method.IsRoute && !isNamed) request.SetResponseHeader(CallHeaders.ClusterId, clusterId);
        if (method.IsRoute && own != known)
            request.SetResponseHeader(CallHeaders.Generation, own.ToString(CultureInfo.InvariantCulture));
        if ((isNamed || wanted.Length == 0) && !(own < earliest)) return;
        // For a forwarded call, report Unavailable instead of a cluster id mismatch. The forwarding node reached the
        // wrong cluster, but the client itself is connected to the correct one.
        if (context.IsForwarded)
            throw new NodeException(new NodeError(NodeErrorCode.Unavailable,
                "the request was forwarded to an address where another cluster answers; nothing was done"));
        var refusal = new NodeException(new NodeError(NodeErrorCode.FailedPrecondition,
            (own < known ? "this node belongs to a standby, to a trial, or to a cluster that has been replaced"
                : "this node belongs to another cluster, not the one that the request names")
            + "; nothing was done. Check the endpoints and the nodes' ClientAddress"));
        Mark(CallHeaders.OtherCluster, "1");
        // The client of a standby moves to any open cluster, and other clients only to a later generation of their own.
        if (own > known && (known == Generations.Standby ? role is null or { Kind: ClusterRoleKind.Primary }
            : role?.PredecessorIds.Contains(wanted, StringComparer.OrdinalIgnoreCase) == true))
            Mark(CallHeaders.Successor, clusterId);
        throw refusal;

        void Mark(string name, string value)
        {
            request.AddTrailer(name, value);
            if (method.IsRoute) request.SetResponseHeader(name, value);
        }
    }

    private static int GenerationOf(ClusterRoleRecord? role) => role is null ? 0
        : Generations.Of((Protocol.V1.ClusterRoleKind)role.Kind, role.SourceClusterId, role.PredecessorIds.Count);

    private static int? GenerationOf(IncomingRequest request) =>
        request.Header(CallHeaders.Generation) is not { Length: > 0 } text ? null
        : int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            && number >= Generations.Standby ? number
        : throw new NodeException(new NodeError(NodeErrorCode.InvalidArgument,
            $"the header {CallHeaders.Generation} must be an integer of at least {Generations.Standby}"));
}
