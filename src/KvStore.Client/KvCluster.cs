using Grpc.Core;
using KvStore.Client.History;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>What concerns the cluster rather than keys. Thread-safe.</summary>
public sealed class KvCluster : IKvCluster
{
    private readonly Dispatcher _dispatcher;
    private readonly KvClient _client;
    private readonly RepeatedCalls _calls;

    internal KvCluster(Dispatcher dispatcher, KvClient client)
    {
        _dispatcher = dispatcher;
        _client = client;
        _calls = new RepeatedCalls(client);
        History = new HistoryCalls(client);
    }

    /// <summary>What a running backup is made of.</summary>
    public IKvHistory History { get; }

    /// <summary>
    /// Fetches the cluster map: nodes, groups with their leaders as the answering node believes, and ranges.
    /// </summary>
    /// <exception cref="KvUnavailableException">No node gave it.</exception>
    public async Task<KvClusterMap> MapAsync(CancellationToken cancellationToken = default)
    {
        var failures = new List<Failure>();
        foreach (var address in _dispatcher.Topology.Candidates())
        {
            try
            {
                var map =
                    await _dispatcher.Connections.To(address).Cluster.GetMapAsync(new GetMapRequest(),
                        Options(cancellationToken)).ConfigureAwait(false);
                if (_dispatcher.Topology.Learn(map, address) is not { } foreign) return KvClusterMap.From(map);
                failures.Add(foreign);
            }
            catch (RpcException e) when (!cancellationToken.IsCancellationRequested)
            {
                failures.Add(FailureReader.Read(e, address));
            }
        }
        cancellationToken.ThrowIfCancellationRequested();
        throw FailureTranslation.ToException(failures[0],
            $"cluster map: {string.Join("; ", failures.Select(f => f.Message))}", KvOutcome.NotApplied);
    }

    /// <summary>Asks one node for its status.</summary>
    /// <param name="endpoint">The node's client address: <c>127.0.0.1:7101</c> or <c>http://127.0.0.1:7101</c>.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="KvInvalidArgumentException">The endpoint is malformed.</exception>
    /// <exception cref="KvUnavailableException">The node does not answer.</exception>
    public async Task<KvNodeStatus> StatusAsync(string endpoint, CancellationToken cancellationToken = default)
    {
        var address = Endpoint.Parse(endpoint).First().Address;
        try
        {
            return KvNodeStatus.From(
                await _dispatcher.Connections.To(address).Cluster.StatusAsync(new StatusRequest(),
                    Options(cancellationToken)).ConfigureAwait(false));
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, address);
            failure = await _dispatcher.Topology.WrongPortAsync(failure, address).ConfigureAwait(false) ?? failure;
            throw FailureTranslation.ToException(failure, $"status: {failure.Message}", KvOutcome.NotApplied);
        }
    }

    /// <summary>
    /// Reads a range as it was at one moment, in key order, however long that takes: for backups. Any of its replicas
    /// answers, and another one goes on when that fails. Until it is read, what is written over stays in that node's
    /// memory.
    /// </summary>
    /// <param name="range">One of <see cref="KvClusterMap.Ranges"/>.</param>
    /// <param name="revision">The moment, to go on with an earlier reading; 0: now.</param>
    /// <param name="start">The first key; empty: from the range's first.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    /// <exception cref="KvCompactedException">That moment is gone from the history.</exception>
    /// <exception cref="KvUnavailableException">No replica could go on for the client's timeout.</exception>
    public IAsyncEnumerable<KvRangePart> ReadRangeAsync(KvRangePlace range, ulong revision = 0, KvBytes start = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(range);
        return new RangeReading(_dispatcher, range, _client.Options).ReadAsync(revision, start, cancellationToken);
    }

    /// <summary>
    /// Lets all revisions, fencing tokens, leases and client sessions that the cluster gives out from now on be above
    /// these numbers, with no history before: for a new cluster that takes the place of another one. May be repeated.
    /// </summary>
    /// <param name="number">Of revisions, fencing tokens and client sessions.</param>
    /// <param name="leaseNumber">The lower 43 bits of a lease's id.</param>
    /// <param name="cancellationToken">Ends the call; it may have taken effect.</param>
    /// <exception cref="KvPreconditionFailedException">The cluster version is below 2.</exception>
    /// <exception cref="KvUnavailableException">A group has no leader that could be asked.</exception>
    public Task StartAboveAsync(ulong number, ulong leaseNumber, CancellationToken cancellationToken = default) =>
        new RepeatedCalls(_client).CallAsync("start_above", "start above", 0, _client.Options.Timeout,
            (node, options) => new Backup.BackupClient(node).StartAboveAsync(
                new StartAboveRequest { Number = number, LeaseNumber = leaseNumber }, options).ResponseAsync,
            cancellationToken);

    /// <summary>Asks a group's leader to hand its leadership to another node.</summary>
    /// <param name="group">The group's id.</param>
    /// <param name="targetNode">A node with a replica of the group.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="KvNotFoundException">There is no such group or node.</exception>
    /// <exception cref="KvUnavailableException">The group has no leader that could be asked.</exception>
    public async Task TransferLeadershipAsync(ulong group, ulong targetNode,
        CancellationToken cancellationToken = default)
    {
        var map = await MapAsync(cancellationToken).ConfigureAwait(false);
        var known = map.Groups.FirstOrDefault(g => g.Id == group)
            ?? throw new KvNotFoundException($"transfer: there is no group {group}.");
        if (map.Nodes.All(n => n.Id != targetNode))
            throw new KvNotFoundException($"transfer: there is no node {targetNode}.");
        var leader = map.Nodes.FirstOrDefault(n => n.Id == known.Leader)
            ?? throw new KvUnavailableException($"transfer: the leader of group {group} is not known.");
        var request = new TransferLeadershipRequest { GroupId = group, TargetNode = targetNode };
        try
        {
            await _dispatcher.Connections.To(leader.ClientAddress).Cluster.TransferLeadershipAsync(request,
                Options(cancellationToken)).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, leader.ClientAddress);
            throw FailureTranslation.ToException(failure, $"transfer: {failure.Message}", KvOutcome.Unknown);
        }
    }

    /// <summary>
    /// Gives a node that is yet to start its id, which its certificate has to name. It holds nothing until a process
    /// with these addresses joins.
    /// </summary>
    /// <param name="clientAddress">Where it will serve clients, as <c>host:port</c>.</param>
    /// <param name="peerAddress">Where it will serve other nodes.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="KvPreconditionFailedException">An address is none, or that of another node.</exception>
    public async Task<ulong> AddNodeAsync(string clientAddress, string peerAddress,
        CancellationToken cancellationToken = default) =>
        (await CallAsync("add_node", "add node",
            (members, options) => members.AddNodeAsync(
                new AddNodeRequest { ClientAddress = clientAddress, PeerAddress = peerAddress }, options),
            cancellationToken).ConfigureAwait(false)).NodeId;

    /// <summary>
    /// Has all replicas of a node moved to others, and lets it get no new ones until <see cref="UndrainNodeAsync"/>.
    /// Returns when that is decided; <see cref="MapAsync"/> shows how far it is.
    /// </summary>
    /// <param name="node">The node's id.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="KvNotFoundException">There is no such node.</exception>
    /// <exception cref="KvPreconditionFailedException">Its replicas would find no other node, or the cluster version
    /// is 1 (<see cref="UpgradeAsync"/>): nothing has changed.</exception>
    public Task DrainNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        CallAsync("drain_node", $"drain node {node}",
            (members, options) => members.DrainNodeAsync(new DrainNodeRequest { NodeId = node }, options),
            cancellationToken);

    /// <summary>Lets a drained node get replicas again. What was moved away stays away.</summary>
    /// <inheritdoc cref="DrainNodeAsync"/>
    public Task UndrainNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        CallAsync("undrain_node", $"undrain node {node}",
            (members, options) => members.UndrainNodeAsync(new UndrainNodeRequest { NodeId = node }, options),
            cancellationToken);

    /// <summary>
    /// Takes a node that was drained out of the cluster. It has left when <see cref="MapAsync"/> has it no more.
    /// </summary>
    /// <param name="node">The node's id.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="KvNotFoundException">There is no such node.</exception>
    /// <exception cref="KvPreconditionFailedException">It still holds replicas, or the cluster version is 1
    /// (<see cref="UpgradeAsync"/>): nothing has changed.</exception>
    public Task RemoveNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        CallAsync("remove_node", $"remove node {node}",
            (members, options) => members.RemoveNodeAsync(new RemoveNodeRequest { NodeId = node }, options),
            cancellationToken);

    /// <summary>
    /// Gives up what a node holds of a group, and has it copied anew from the group's other replicas. Returns the id of
    /// the copy when that is decided.
    /// </summary>
    /// <param name="node">The node's id.</param>
    /// <param name="group">The group's id.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="KvNotFoundException">The node has no replica of that group.</exception>
    /// <exception cref="KvPreconditionFailedException">There is no other replica, or the group's replicas are changing:
    /// nothing has changed.</exception>
    public async Task<ulong> ReseedReplicaAsync(ulong node, ulong group,
        CancellationToken cancellationToken = default) =>
        (await CallAsync("reseed_replica", $"reseed group {group} on node {node}",
            (members, options) => members.ReseedReplicaAsync(
                new ReseedReplicaRequest { NodeId = node, GroupId = group }, options),
            cancellationToken).ConfigureAwait(false)).ReplicaId;

    /// <summary>
    /// Gives the place of a node whose disk or machine is lost to the one that asks for it: started with an empty data
    /// directory and the lost one's id. It gets new replicas for the lost ones.
    /// </summary>
    /// <param name="node">The node's id.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="KvNotFoundException">There is no such node.</exception>
    /// <exception cref="KvPreconditionFailedException">The node is alive, or nobody asks for its place: nothing has
    /// changed.</exception>
    public Task ReplaceNodeAsync(ulong node, CancellationToken cancellationToken = default)
    {
        var request = new ReplaceNodeRequest { NodeId = node, RequestId = (ulong)Random.Shared.NextInt64() };
        return CallAsync("replace_node", $"replace node {node}",
            (members, options) => members.ReplaceNodeAsync(request, options), cancellationToken);
    }

    /// <summary>
    /// Raises the cluster version to the newest one, and returns it. From then on no node can go back to a release that
    /// does not know it.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">A node does not know it, or has not said so: nothing has
    /// changed.</exception>
    public async Task<int> UpgradeAsync(CancellationToken cancellationToken = default) =>
        (int)(await CallAsync("upgrade", "upgrade",
            (members, options) => members.RaiseClusterVersionAsync(new RaiseClusterVersionRequest(), options),
            cancellationToken).ConfigureAwait(false)).ClusterVersion;

    /// <summary>
    /// Lets a node go on in a group that has lost its quorum for good, without the nodes that are lost. What the node's
    /// replica holds is the truth from then on, so it has to be the one with the newest log (by
    /// <see cref="KvReplicaStatus.LastTerm"/>, then <see cref="KvReplicaStatus.LastIndex"/>) among those that are left.
    /// The meta group comes first, and all survivors have to know cluster version 2.
    /// </summary>
    /// <param name="endpoint">The node's client address.</param>
    /// <param name="group">The group's id.</param>
    /// <param name="lostNodes">Their ids.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="KvPreconditionFailedException">The group has a leader or could elect one: nothing has
    /// changed.</exception>
    /// <exception cref="KvUnavailableException">The node does not answer.</exception>
    public async Task TakeOverAsync(string endpoint, ulong group, IEnumerable<ulong> lostNodes,
        CancellationToken cancellationToken = default)
    {
        var address = Endpoint.Parse(endpoint).First().Address;
        var request = new TakeOverRequest { GroupId = group, LostNodes = { lostNodes } };
        try
        {
            await new Recovery.RecoveryClient(_dispatcher.Connections.To(address).Invoker)
                .TakeOverAsync(request, Options(cancellationToken)).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, address);
            throw FailureTranslation.ToException(failure, $"take over: {failure.Message}", KvOutcome.Unknown);
        }
    }

    /// <summary>
    /// Verifies the checksums of all data on one node's disk, and returns when that is complete. The node starts the
    /// repair of corrupt files by itself. The client's timeout applies to each poll, not to the whole verification.
    /// </summary>
    /// <param name="endpoint">The node's client address.</param>
    /// <param name="cancellationToken">Cancels the waiting. The node continues, and another call joins it.</param>
    /// <exception cref="KvPreconditionFailedException">The node runs a release without this feature.</exception>
    /// <exception cref="KvUnavailableException">The node does not respond.</exception>
    public async Task<KvVerification> VerifyAsync(string endpoint, CancellationToken cancellationToken = default)
    {
        var address = Endpoint.Parse(endpoint).First().Address;
        try
        {
            for (var (ticket, pause) = (0UL, 50); ; pause = Math.Min(2 * pause, 2000))
            {
                var answer = await _dispatcher.Connections.To(address).Cluster.VerifyAsync(
                    new VerifyRequest { Ticket = ticket }, Options(cancellationToken)).ConfigureAwait(false);
                if (answer.Done)
                    return new KvVerification((long)answer.Bytes,
                        [.. answer.Corruptions.Select(each => new KvCorruption(each.Path, each.Problem, each.Remedy))]);
                ticket = answer.Ticket;
                await Task.Delay(pause, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Unimplemented)
        {
            throw new KvPreconditionFailedException(
                "verify: the node runs an earlier release, which cannot verify its data", KvOutcome.NotApplied, e);
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, address);
            throw FailureTranslation.ToException(failure, $"verify: {failure.Message}", KvOutcome.NotApplied);
        }
    }

    /// <summary>Each of these may be made again: what is so already stays so.</summary>
    private Task<T> CallAsync<T>(string operation, string what,
        Func<Members.MembersClient, CallOptions, AsyncUnaryCall<T>> send, CancellationToken cancellationToken) =>
        _calls.CallAsync($"cluster.{operation}", what, group: 0, _client.Options.Timeout,
            async (invoker, options) =>
        {
            try
            {
                return await send(new Members.MembersClient(invoker), options).ResponseAsync.ConfigureAwait(false);
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.Unimplemented)
            {
                throw new KvPreconditionFailedException(
                    $"{what}: the node that was asked runs an earlier release, which cannot do that: upgrade all nodes "
                    + "first", KvOutcome.NotApplied, e);
            }
        }, cancellationToken);

    private CallOptions Options(CancellationToken cancellationToken) =>
        new CallOptions().WithDeadline(DateTime.UtcNow + _client.Options.Timeout).WithCancellationToken(
            cancellationToken);
}
