using System.ComponentModel;
using Grpc.Core;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;
using KvStore.Shared.Versions;

namespace KvStore.Client.History;

/// <summary>
/// The result of asking every node for the cluster version. One node's answer is not enough: that node may not have
/// seen an upgrade yet, while other nodes already commit transactions across ranges.
/// </summary>
/// <param name="Version">The highest version that a node has reported.</param>
/// <param name="IsComplete">Whether every node has answered, which rules out that a node knows a higher
/// version.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvVersionSurvey(int Version, bool IsComplete)
{
    private static readonly TimeSpan AnswerTimeMax = TimeSpan.FromSeconds(3);

    /// <summary>Whether the cluster has snapshots and transactions across ranges.</summary>
    public bool HasSnapshots => ClusterFeature.Snapshots.IsEnabledAt(Version);

    /// <summary>The newest map that a node has returned, or null if none is newer than the given map.</summary>
    public KvClusterMap? NewerMap { get; init; }

    /// <summary>Asks each node of the map for its own map, and waits up to 3 s for the answers.</summary>
    /// <param name="client">The client. If it is not a <see cref="KvClient"/>, no node is queried.</param>
    /// <param name="map">The cluster map that lists the nodes to query.</param>
    /// <param name="cancellationToken">Cancels the calls.</param>
    public static async Task<KvVersionSurvey> TakeAsync(IKvClient client, KvClusterMap map,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(map);
        if (client is not KvClient connected) return new(map.ClusterVersion, IsComplete: false);
        var answers = await Task.WhenAll(map.Nodes
            .Where(node => node.State is not (KvNodeState.Expected or KvNodeState.Lost))
            .Select(node => AskAsync(connected.Dispatcher, node.Id, cancellationToken))).ConfigureAwait(false);
        var maps = answers.OfType<KvClusterMap>().ToList();
        return new(maps.Append(map).Max(each => each.ClusterVersion), maps.Count == answers.Length)
        {
            NewerMap = maps.Where(each => each.Revision > map.Revision).MaxBy(each => each.Revision),
        };
    }

    /// <summary>
    /// Returns a map with every change that was complete before the call, which needs a quorum of the meta group. Nodes
    /// before 0.8.0 cannot confirm that, so below cluster version 8 it returns the newest map of those that respond.
    /// </summary>
    /// <param name="client">The client. If it is not a <see cref="KvClient"/>, its ordinary map is returned.</param>
    /// <param name="cancellationToken">Cancels the calls.</param>
    public static async Task<KvClusterMap> CurrentMapAsync(IKvClient client,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        if (client is not KvClient connected)
            return await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        var answer = await new RetryingCalls(connected).RepeatAsync(null, "cluster map", 0, connected.Options.Timeout,
            static (node, options) =>
                new Cluster.ClusterClient(node).GetMapAsync(new() { Linearizable = true }, options).ResponseAsync,
            cancellationToken, outcomeOfLostAnswer: KvOutcome.NotApplied).ConfigureAwait(false);
        // Only a node of an earlier release answers for another cluster, and the ordinary call excludes such a node.
        var map = connected.Dispatcher.Topology.TryLearn(answer) ? KvClusterMap.From(answer)
            : await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        return ClusterFeature.LinearizableMaps.IsEnabledAt(map.ClusterVersion) ? map
            : (await TakeAsync(client, map, cancellationToken).ConfigureAwait(false)).NewerMap ?? map;
    }

    /// <summary>Returns one node's cluster map, or null if the node has not answered.</summary>
    private static async Task<KvClusterMap?> AskAsync(Dispatcher dispatcher, ulong node,
        CancellationToken cancellationToken)
    {
        if (dispatcher.Topology.AddressOf(node) is not { } address) return null;
        try
        {
            var map = await dispatcher.Connections.To(address).Cluster.GetMapAsync(new GetMapRequest(),
                new CallOptions(null, Ambient.UtcNow + AnswerTimeMax, cancellationToken)).ConfigureAwait(false);
            return dispatcher.Topology.Learn(map, address) is null ? KvClusterMap.From(map) : null;
        }
        catch (RpcException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }
}
