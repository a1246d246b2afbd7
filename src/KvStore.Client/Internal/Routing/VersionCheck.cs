using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Keeps a client's requests away from a cluster whose version is too old, because its nodes could ignore parts of
/// them. The check passes once, because a cluster version never decreases. Thread-safe.
/// </summary>
/// <remarks>
/// The refusal is transient, because the nodes of this release raise an old cluster version by themselves.
/// </remarks>
internal sealed class VersionCheck
{
    /// <summary>The cluster version of the previous release.</summary>
    public const uint Oldest = 9;

    private volatile bool _hasPassed;
    private volatile Failure? _refusal;

    /// <summary>The refusal if all maps so far were too old, otherwise null.</summary>
    public Failure? Refusal => _hasPassed ? null : _refusal;

    /// <summary>
    /// Whether an operator needs a call to show, repair or upgrade an old cluster. The node may still refuse it.
    /// </summary>
    /// <param name="operation">The call's name in telemetry.</param>
    public static bool Exempts(string operation) => operation.StartsWith("cluster.", StringComparison.Ordinal)
        || operation is "range.list" or "keyspace.list" or "index.describe";

    /// <returns>The <see cref="Refusal"/> after this map.</returns>
    public Failure? Examine(ClusterMap map)
    {
        var isInitialized = map.Ranges.Count > 0;
        if (map.ClusterVersion >= Oldest) _hasPassed = true;
        else if (isInitialized) _refusal = RefusalOf(map.ClusterVersion);
        return Refusal;
    }

    /// <summary>Examines the map of one node, unless the check has passed.</summary>
    /// <exception cref="RpcException">The node has not returned its map.</exception>
    public async ValueTask<Failure?> ExamineAsync(CallInvoker node, CallOptions options) => _hasPassed ? null
        : Examine(await new Cluster.ClusterClient(node).GetMapAsync(new(), options).ConfigureAwait(false));

    private static Failure RefusalOf(uint version) => new(ErrorCode.Unavailable,
        $"the cluster version is {version}, but this client requires version {Oldest}: upgrade all nodes to release "
        + $"0.{Oldest}.0 or later, and run kvctl cluster upgrade")
    {
        Reason = KvErrorReason.ClusterVersionTooLow,
    };
}
