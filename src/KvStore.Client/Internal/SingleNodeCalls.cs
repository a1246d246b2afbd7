using Grpc.Core;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>The calls of <see cref="KvCluster"/> that ask particular nodes, and that are not retried.</summary>
internal sealed class SingleNodeCalls(Dispatcher dispatcher, KvClient client)
{
    private static readonly TimeSpan MapAnswerTimeMax = TimeSpan.FromSeconds(3);

    private readonly NodeCalls _nodes = new(dispatcher.Connections, dispatcher.Topology);

    public Task<KvClusterMap> MapAsync(CancellationToken cancellationToken) => MapAsync(new(), cancellationToken);

    private async Task<KvClusterMap> MapAsync(GetMapRequest request, CancellationToken cancellationToken)
    {
        var failures = new List<Failure>();
        await dispatcher.Topology.ChooseSiteAsync(client.Options.Timeout, cancellationToken).ConfigureAwait(false);
        foreach (var address in dispatcher.Topology.Candidates())
        {
            try
            {
                var map = await new Cluster.ClusterClient(dispatcher.Connections.To(address).FailoverInvoker)
                    .GetMapAsync(request, Options(cancellationToken)).ConfigureAwait(false);
                if (dispatcher.Topology.Learn(map, address) is not { } foreign) return KvClusterMap.From(map);
                failures.Add(foreign);
            }
            catch (RpcException e)
            {
                cancellationToken.ThrowIfCancellationRequested();
                failures.Add(FailureReader.Read(e, address));
            }
        }
        cancellationToken.ThrowIfCancellationRequested();
        throw FailureTranslation.ToException(failures[0],
            $"cluster map: {string.Join("; ", failures.Select(f => f.Message))}", KvOutcome.NotApplied);
    }

    public async Task<KvClusterMap> NewestMapAsync(KvClusterMap known, CancellationToken cancellationToken)
    {
        var members = known.Nodes.Where(node => node.State is not (KvNodeState.Expected or KvNodeState.Lost));
        var maps = await Task.WhenAll(members.Select(node => MapOfAsync(node.Id, cancellationToken)))
            .ConfigureAwait(false);
        return maps.OfType<KvClusterMap>().Prepend(known).MaxBy(map => map.Revision)!;
    }

    /// <summary>Returns one node's cluster map, or null if the node has not answered.</summary>
    private async Task<KvClusterMap?> MapOfAsync(ulong node, CancellationToken cancellationToken)
    {
        if (dispatcher.Topology.AddressOf(node) is not { } address) return null;
        try
        {
            var map = await dispatcher.Connections.To(address).Cluster.GetMapAsync(new GetMapRequest(),
                new CallOptions(null, Ambient.UtcNow + MapAnswerTimeMax, cancellationToken)).ConfigureAwait(false);
            return dispatcher.Topology.Learn(map, address) is null ? KvClusterMap.From(map) : null;
        }
        catch (RpcException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }

    public async Task<KvNodeStatus> StatusAsync(string endpoint, CancellationToken cancellationToken)
    {
        var address = Endpoint.Parse(endpoint).First().Address;
        try
        {
            return KvNodeStatus.From(
                await _nodes.CallAsync(address, Options(cancellationToken),
                    static (node, options) => node.Cluster.StatusAsync(new StatusRequest(), options))
                    .ConfigureAwait(false));
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, address);
            failure = await dispatcher.Topology.WrongPortAsync(failure, address).ConfigureAwait(false) ?? failure;
            throw FailureTranslation.ToException(failure, $"status: {failure.Message}", KvOutcome.NotApplied);
        }
    }

    public async Task TransferLeadershipAsync(ulong group, ulong targetNode, CancellationToken cancellationToken)
    {
        var map = await MapAsync(cancellationToken).ConfigureAwait(false);
        // The node's own map may be outdated, so only a confirmed one can deny the group or the node.
        if (map.Groups.All(g => g.Id != group) || map.Nodes.All(n => n.Id != targetNode))
            map = await MapAsync(new() { Linearizable = true }, cancellationToken).ConfigureAwait(false);

        var known = map.Groups.FirstOrDefault(g => g.Id == group)
            ?? throw new KvNotFoundException($"transfer: there is no group {group}.");
        if (map.Nodes.All(n => n.Id != targetNode))
            throw new KvNotFoundException($"transfer: there is no node {targetNode}.");
        var leaderId = known.Leader;
        // If the map names no leader, ask the target node of the transfer, which has a replica of the group. The map
        // may have come from a node that has no replica and therefore does not know the leader.
        if (leaderId == 0)
            leaderId = (await StatusAsync(map.Nodes.First(n => n.Id == targetNode).ClientAddress, cancellationToken)
                .ConfigureAwait(false)).Replicas.FirstOrDefault(replica => replica.Group == group)?.Leader ?? 0;
        var leader = map.Nodes.FirstOrDefault(n => n.Id == leaderId)
            ?? throw new KvUnavailableException($"transfer: the leader of group {group} is not known.");
        var request = new TransferLeadershipRequest { GroupId = group, TargetNode = targetNode };
        try
        {
            await _nodes.CallAsync(leader.ClientAddress, Options(cancellationToken),
                (node, options) => node.Cluster.TransferLeadershipAsync(request, options)).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, leader.ClientAddress);
            throw FailureTranslation.ToException(failure, $"transfer: {failure.Message}", KvOutcome.Unknown);
        }
    }

    public async Task<KvVerification> VerifyAsync(string endpoint, CancellationToken cancellationToken)
    {
        var answer = await PollAsync<VerifyResponse>(endpoint, "verify",
            static (node, last, options) => node.VerifyAsync(new VerifyRequest { Ticket = last?.Ticket ?? 0 }, options),
            static answer => answer.Done, cancellationToken).ConfigureAwait(false);
        return new KvVerification((long)answer.Bytes,
            [.. answer.Corruptions.Select(each => new KvCorruption(each.Path, each.Problem, each.Remedy))]);
    }

    public async Task<KvEncryptionStatus> RewriteFilesAsync(string endpoint, CancellationToken cancellationToken) =>
        KvEncryptionStatus.From(await PollAsync<EncryptionStatus>(endpoint, "rewrite",
            static (node, last, options) =>
                node.RewriteFilesAsync(new RewriteFilesRequest { Poll = last is not null }, options),
            static status => !status.NeedsRewrite, cancellationToken).ConfigureAwait(false));

    public CallOptions Options(CancellationToken cancellationToken) =>
        new CallOptions().WithDeadline(Ambient.UtcNow + client.Options.Timeout).WithCancellationToken(
            cancellationToken);

    /// <summary>Repeats a call, which receives the previous response, until the node has finished its work.</summary>
    private async Task<T> PollAsync<T>(string endpoint, string operation,
        Func<Cluster.ClusterClient, T?, CallOptions, AsyncUnaryCall<T>> send, Func<T, bool> isDone,
        CancellationToken cancellationToken) where T : class
    {
        var address = Endpoint.Parse(endpoint).First().Address;
        try
        {
            T? answer = null;
            for (var pause = 50; ; pause = Math.Min(2 * pause, 2000))
            {
                var last = answer;
                answer = await _nodes.CallAsync(address, Options(cancellationToken),
                    (node, options) => send(node.Cluster, last, options)).ConfigureAwait(false);
                if (isDone(answer)) return answer;
                await Ambient.Delay(TimeSpan.FromMilliseconds(pause), cancellationToken).ConfigureAwait(false);
            }
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, address);
            throw FailureTranslation.ToException(failure, $"{operation}: {failure.Message}", KvOutcome.NotApplied);
        }
    }
}
