using System.ComponentModel;
using Grpc.Core;
using KvStore.Client.Diagnostics;
using KvStore.Client.History;
using KvStore.Client.Internal;
using KvStore.Client.Migration;
using KvStore.Client.Repair;
using KvStore.Client.Standby;
using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>
/// Cluster administration: the cluster map, node status, membership, leadership and backup support. Thread-safe.
/// </summary>
public sealed class KvCluster : IKvCluster
{
    private readonly Dispatcher _dispatcher;
    private readonly KvClient _client;
    private readonly RetryingCalls _calls;
    private readonly SingleNodeCalls _direct;
    private readonly RangeCalls _ranges;

    internal KvCluster(Dispatcher dispatcher, KvClient client)
    {
        _dispatcher = dispatcher;
        _client = client;
        _calls = new RetryingCalls(client);
        _direct = new SingleNodeCalls(dispatcher, client);
        _ranges = new RangeCalls(client);
        History = new HistoryCalls(client);
        Standby = new StandbyCalls(client);
        Migrations = new KvMigrations(client);
        Diagnostics = new KvDiagnostics(dispatcher, client);
        LostKeys = new KvLostKeys(client);
    }

    /// <summary>The keys that are corrupt on all replicas.</summary>
    public KvLostKeys LostKeys { get; }

    /// <summary>Reports for troubleshooting, which are collected from all nodes.</summary>
    public KvDiagnostics Diagnostics { get; }

    /// <summary>The change logs of the ranges, which continuous backup reads.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IKvHistory History { get; }

    /// <summary>The calls with which the package KvStore.Backup runs a standby.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IKvStandby Standby { get; }

    /// <summary>The calls with which a keyspace is migrated from etcd.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public KvMigrations Migrations { get; }

    /// <summary>
    /// Fetches the cluster map, which lists the nodes, groups and ranges. The leaders are those known to the responding
    /// node.
    /// </summary>
    /// <remarks>
    /// The call needs no quorum, so it returns one node's copy, which can lag behind the latest changes.
    /// </remarks>
    /// <exception cref="KvUnavailableException">No node returned the map.</exception>
    public Task<KvClusterMap> MapAsync(CancellationToken cancellationToken = default) =>
        _direct.MapAsync(cancellationToken);

    /// <summary>
    /// Returns a map with every change that was complete before the call, which needs a quorum of the meta group.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public async Task<KvClusterMap> CurrentMapAsync(CancellationToken cancellationToken = default)
    {
        var map = await _calls.RepeatAsync(null, "cluster map", 0, _client.Options.Timeout,
            static (node, options) => new Protocol.V1.Cluster.ClusterClient(node)
                .GetMapAsync(new() { Linearizable = true }, options).ResponseAsync,
            cancellationToken, outcomeOfLostAnswer: KvOutcome.NotApplied).ConfigureAwait(false);
        _dispatcher.Topology.TryLearn(map);
        return KvClusterMap.From(map);
    }

    /// <summary>
    /// Asks each node of a map for its own map, and returns the newest one. The call needs no quorum, and waits up to
    /// 3 s for the answers.
    /// </summary>
    /// <param name="known">The map that lists the nodes. It is returned if no node has a newer one.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Task<KvClusterMap> NewestMapAsync(KvClusterMap known, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(known);
        return _direct.NewestMapAsync(known, cancellationToken);
    }

    /// <summary>Returns the status of one node.</summary>
    /// <param name="endpoint">The node's client address, such as <c>127.0.0.1:7101</c> or
    /// <c>http://127.0.0.1:7101</c>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvInvalidArgumentException">The endpoint is invalid.</exception>
    /// <exception cref="KvUnavailableException">The node does not respond.</exception>
    public Task<KvNodeStatus> StatusAsync(string endpoint, CancellationToken cancellationToken = default) =>
        _direct.StatusAsync(endpoint, cancellationToken);

    /// <summary>
    /// Returns the status of any node that responds. It also works through a load balancer or a forwarded port, where
    /// the nodes' own addresses may be unreachable.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public async Task<KvNodeStatus> StatusOfAnyNodeAsync(CancellationToken cancellationToken = default) =>
        KvNodeStatus.From(await _calls.RepeatAsync(null, "node status", 0, _client.Options.Timeout,
            static (node, options) => new Protocol.V1.Cluster.ClusterClient(node).StatusAsync(new(), options)
                .ResponseAsync,
            cancellationToken, outcomeOfLostAnswer: KvOutcome.NotApplied, acceptsOldCluster: true)
            .ConfigureAwait(false));

    /// <summary>
    /// Streams a consistent snapshot of a range in key order, for backups. The total duration is not limited. Any
    /// replica can serve the stream, which resumes on another replica after a failure. The serving node keeps
    /// overwritten values in memory until the read completes.
    /// </summary>
    /// <param name="range">An element of <see cref="KvClusterMap.Ranges"/>.</param>
    /// <param name="revision">The snapshot's revision, to resume an earlier read, or 0 for the current state.</param>
    /// <param name="start">The first key, or empty to start at the beginning of the range.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <exception cref="KvCompactedException">The revision has been compacted.</exception>
    /// <exception cref="KvUnavailableException">No replica could continue the read within the client's
    /// timeout.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<KvRangePart> ReadRangeAsync(KvRangePlace range, ulong revision = 0, KvBytes start = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(range);
        return new ReplicaRangeReader(_dispatcher, range, _client.Options)
            .ReadInKeyOrderAsync(revision, start, cancellationToken);
    }

    /// <summary>
    /// Works like <see cref="ReadRangeAsync"/>, but returns the keys in the order in which the nodes read them fastest.
    /// Each key is returned once, and any part may be empty.
    /// </summary>
    /// <param name="range">An element of <see cref="KvClusterMap.Ranges"/>.</param>
    /// <param name="revision">The snapshot's revision, or 0 for the current state.</param>
    /// <param name="resume">The <see cref="KvRangePart.Resume"/> token of the last part that an earlier read of this
    /// range and revision returned, or empty to read all keys.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <exception cref="KvInvalidArgumentException">The token is invalid.</exception>
    /// <exception cref="KvCompactedException">The revision has been compacted.</exception>
    /// <exception cref="KvUnavailableException">No replica could continue the read within the client's
    /// timeout.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<KvRangePart> ReadRangeUnorderedAsync(KvRangePlace range, ulong revision = 0,
        KvBytes resume = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(range);
        return new ReplicaRangeReader(_dispatcher, range, _client.Options)
            .ReadUnorderedAsync(revision, resume, cancellationToken);
    }

    /// <summary>
    /// Prepares a new cluster for the restore of a backup, so that it never repeats a revision, fencing token, lease id
    /// or session id of the source cluster. The package KvStore.Backup calls this method. It is idempotent.
    /// </summary>
    /// <param name="revision">The highest revision that the source cluster is known to have issued.</param>
    /// <param name="leases">The newest known lease id of each group of the source cluster.</param>
    /// <param name="etcdRevisions">The highest known revision of each etcd keyspace of the source. The keyspaces whose
    /// revisions were below 10^14 stay below it.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvUnavailableException">A group has no reachable leader.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Task PrepareRestoreAsync(ulong revision, IEnumerable<KvLeaseId> leases,
        IReadOnlyDictionary<string, ulong> etcdRevisions, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(leases);
        ArgumentNullException.ThrowIfNull(etcdRevisions);
        var request = new PrepareRestoreRequest
        {
            Revision = revision, Leases = { leases.Select(lease => lease.Value) },
            EtcdRevisions = { etcdRevisions.ToDictionary() },
            UnixTimeUs = (ulong)(_client.Options.TimeProvider.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalMicroseconds,
        };
        return _calls.CallAsync("prepare_restore", "prepare restore", group: 0, _client.Options.Timeout,
            (node, options) => new Backup.BackupClient(node).PrepareRestoreAsync(request, options).ResponseAsync,
            cancellationToken);
    }

    /// <summary>
    /// Lists the ranges, ordered by keyspace and start key, with their size, their load and any running split, move or
    /// merge.
    /// </summary>
    /// <param name="keyspace">The keyspace to list, or null for all.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The keyspace does not exist.</exception>
    public Task<IReadOnlyList<KvRangeStatus>> ListRangesAsync(string? keyspace = null,
        CancellationToken cancellationToken = default) => _ranges.ListAsync(keyspace, cancellationToken);

    /// <summary>
    /// Splits a range at a key and moves one of the two resulting ranges to another group. Returns both ranges when the
    /// split is complete. If a range already starts at the key, nothing changes. The client polls for completion, and
    /// its timeout applies to each poll, not to the whole split.
    /// </summary>
    /// <param name="key">The first key of the upper part.</param>
    /// <param name="options">The keyspace and the target group.</param>
    /// <param name="cancellationToken">Cancels the waiting. The split continues.</param>
    /// <exception cref="KvNotFoundException">The keyspace, range or group does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The range cannot be split at the key, one of the groups is busy
    /// with another hand-off, or the split was aborted. Nothing was changed.</exception>
    public Task<IReadOnlyList<KvRangePlace>> SplitRangeAsync(KvBytes key, KvSplitOptions? options = null,
        CancellationToken cancellationToken = default) => _ranges.SplitAsync(key, options ?? new(), cancellationToken);

    /// <summary>
    /// Moves a range to another group, and returns when the move is complete. If the group already owns the range,
    /// nothing changes. The client polls for completion, and its timeout applies to each poll, not to the whole move.
    /// </summary>
    /// <param name="range">The range's id, which stays the same.</param>
    /// <param name="group">The id of the target group.</param>
    /// <param name="cancellationToken">Cancels the waiting. The move continues.</param>
    /// <exception cref="KvNotFoundException">The range or the group does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The range cannot be moved, one of the groups is busy with
    /// another split, move or merge, or the move was aborted. Nothing was changed.</exception>
    public Task<KvRangePlace> MoveRangeAsync(ulong range, ulong group, CancellationToken cancellationToken = default) =>
        _ranges.MoveAsync(range, group, cancellationToken);

    /// <summary>
    /// Merges two neighbouring ranges of one group that hold at most 16 MiB together, and returns the new range.
    /// </summary>
    /// <param name="range">The id of one range.</param>
    /// <param name="other">The id of its neighbour.</param>
    /// <param name="mode">What happens if the ranges still have history.</param>
    /// <param name="cancellationToken">Cancels the waiting. The merge continues.</param>
    /// <exception cref="KvNotFoundException">A range does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The ranges cannot be merged. Nothing was changed.</exception>
    public Task<KvRangePlace> MergeRangesAsync(ulong range, ulong other,
        KvMergeMode mode = KvMergeMode.OnlyWithoutHistory, CancellationToken cancellationToken = default) =>
        _ranges.MergeAsync(range, other, mode, cancellationToken);

    /// <summary>
    /// Allows the cluster to split ranges inside a prefix, in a keyspace that is sharded by prefix. The sets of keys
    /// that always stay in one range (colocation units) then become one level deeper: <c>user/17/</c> instead of
    /// <c>user/</c>. Repeating the call changes nothing. The change cannot be undone.
    /// </summary>
    /// <remarks>
    /// Transactions over the whole prefix remain atomic and need no change. Revisions of different units are no longer
    /// comparable, and a plain scan reads one snapshot per range. A watch of several units has no order across them,
    /// and refuses <see cref="KvWatchOptions.FromRevision"/>.
    /// </remarks>
    /// <param name="prefix">At most 256 bytes that end with <c>/</c>. <c>a/b/</c> requires <c>a/</c> first.</param>
    /// <param name="keyspace">The keyspace, or null for the client's default keyspace.</param>
    /// <param name="cancellationToken">Cancels the call. The prefix may still be spread.</param>
    /// <exception cref="KvInvalidArgumentException">The prefix is too long or does not end with <c>/</c>.</exception>
    /// <exception cref="KvNotFoundException">The keyspace does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The keyspace is not sharded by prefix, or the prefix is inside
    /// a colocation unit. Nothing was changed.</exception>
    public Task SpreadPrefixAsync(KvBytes prefix, string? keyspace = null,
        CancellationToken cancellationToken = default) => _ranges.SpreadAsync(prefix, keyspace, cancellationToken);

    /// <summary>Returns what automatic balancing is doing and why, based on fresh statistics.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<KvBalance> GetBalanceAsync(CancellationToken cancellationToken = default) =>
        _ranges.GetBalanceAsync(cancellationToken);

    /// <summary>Turns automatic balancing on, whether it is paused or has never been enabled.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task EnableBalancingAsync(CancellationToken cancellationToken = default) =>
        _ranges.SetBalancingAsync(BalancingAction.Enable, cancellationToken);

    /// <summary>
    /// Pauses automatic balancing. Splits, moves, merges and repairs that are already running continue.
    /// </summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task PauseBalancingAsync(CancellationToken cancellationToken = default) =>
        _ranges.SetBalancingAsync(BalancingAction.Pause, cancellationToken);

    /// <summary>Continues automatic balancing after a pause.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvPreconditionFailedException">Balancing has never been enabled.</exception>
    public Task ResumeBalancingAsync(CancellationToken cancellationToken = default) =>
        _ranges.SetBalancingAsync(BalancingAction.Resume, cancellationToken);

    /// <summary>Asks a group's leader to transfer its leadership to another node.</summary>
    /// <param name="group">The group's id.</param>
    /// <param name="targetNode">The id of a node that has a replica of the group.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The group or the node does not exist.</exception>
    /// <exception cref="KvUnavailableException">The group has no reachable leader.</exception>
    public Task TransferLeadershipAsync(ulong group, ulong targetNode,
        CancellationToken cancellationToken = default) =>
        _direct.TransferLeadershipAsync(group, targetNode, cancellationToken);

    /// <summary>
    /// Registers a node before it starts, and returns the id that its certificate must contain. The node holds no data
    /// until a process with these addresses joins.
    /// </summary>
    /// <param name="clientAddress">The address at which the node will serve clients, as <c>host:port</c>.</param>
    /// <param name="peerAddress">The address at which the node will serve other nodes, as <c>host:port</c>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvPreconditionFailedException">An address is invalid or belongs to another node.</exception>
    public async Task<ulong> AddNodeAsync(string clientAddress, string peerAddress,
        CancellationToken cancellationToken = default) =>
        (await CallAsync("add_node", "add node",
            (members, options) => members.AddNodeAsync(
                new AddNodeRequest { ClientAddress = clientAddress, PeerAddress = peerAddress }, options),
            cancellationToken).ConfigureAwait(false)).NodeId;

    /// <summary>
    /// Starts moving all replicas of a node to other nodes. The node receives no new replicas until
    /// <see cref="UndrainNodeAsync"/> is called. The call returns when the decision is committed, and
    /// <see cref="MapAsync"/> shows the progress.
    /// </summary>
    /// <param name="node">The node's id.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The node does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">No other node can take the replicas. Nothing was changed.
    /// </exception>
    public Task DrainNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        CallAsync("drain_node", $"drain node {node}",
            (members, options) => members.DrainNodeAsync(new DrainNodeRequest { NodeId = node }, options),
            cancellationToken);

    /// <summary>
    /// Allows a drained node to receive replicas again. Replicas that were moved away do not move back.
    /// </summary>
    /// <inheritdoc cref="DrainNodeAsync"/>
    public Task UndrainNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        CallAsync("undrain_node", $"undrain node {node}",
            (members, options) => members.UndrainNodeAsync(new UndrainNodeRequest { NodeId = node }, options),
            cancellationToken);

    /// <summary>
    /// Keeps leaders off a node until <see cref="AllowLeadersAsync"/> is called, also across restarts. The node keeps
    /// its replicas and votes, and still leads a group that no other node can lead. The call returns when the decision
    /// is committed, and the leaders move within seconds.
    /// </summary>
    /// <param name="node">The node's id.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The node does not exist.</exception>
    public Task EvictLeadersAsync(ulong node, CancellationToken cancellationToken = default) =>
        CallAsync("evict_leaders", $"evict the leaders of node {node}",
            (members, options) => members.SetLeaderEvictionAsync(new() { NodeId = node, Evicted = true }, options),
            cancellationToken);

    /// <summary>Allows a node to lead again after <see cref="EvictLeadersAsync"/>.</summary>
    /// <inheritdoc cref="EvictLeadersAsync"/>
    public Task AllowLeadersAsync(ulong node, CancellationToken cancellationToken = default) =>
        CallAsync("allow_leaders", $"allow leaders on node {node}",
            (members, options) => members.SetLeaderEvictionAsync(new() { NodeId = node }, options), cancellationToken);

    /// <summary>
    /// Removes a drained node from the cluster. The removal is complete when <see cref="MapAsync"/> no longer lists the
    /// node.
    /// </summary>
    /// <param name="node">The node's id.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The node does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The node still has replicas. Nothing was changed.</exception>
    public Task RemoveNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        CallAsync("remove_node", $"remove node {node}",
            (members, options) => members.RemoveNodeAsync(new RemoveNodeRequest { NodeId = node }, options),
            cancellationToken);

    /// <summary>
    /// Discards a node's replica of a group and rebuilds it from the group's other replicas. The call returns the id of
    /// the new replica when the decision is committed.
    /// </summary>
    /// <param name="node">The node's id.</param>
    /// <param name="group">The group's id.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The node has no replica of the group.</exception>
    /// <exception cref="KvPreconditionFailedException">The group has no other replica, or its membership is changing.
    /// Nothing was changed.</exception>
    public async Task<ulong> ReseedReplicaAsync(ulong node, ulong group,
        CancellationToken cancellationToken = default) =>
        (await CallAsync("reseed_replica", $"reseed group {group} on node {node}",
            (members, options) => members.ReseedReplicaAsync(
                new ReseedReplicaRequest { NodeId = node, GroupId = group }, options),
            cancellationToken).ConfigureAwait(false)).ReplicaId;

    /// <summary>
    /// Gives the identity of a node whose disk or machine is lost to a waiting replacement. The replacement must have
    /// been started with an empty data directory and the lost node's id. It receives new replicas in place of the lost
    /// ones.
    /// </summary>
    /// <param name="node">The lost node's id.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvNotFoundException">The node does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The node is still running, or no replacement is waiting to join.
    /// Nothing was changed.</exception>
    public Task ReplaceNodeAsync(ulong node, CancellationToken cancellationToken = default)
    {
        var request = new ReplaceNodeRequest { NodeId = node, RequestId = (ulong)Ambient.Random.NextInt64() };
        return CallAsync("replace_node", $"replace node {node}",
            (members, options) => members.ReplaceNodeAsync(request, options), cancellationToken);
    }

    /// <summary>
    /// Raises the cluster version to the newest supported version, and returns that version. Afterwards, no node can be
    /// downgraded to a release that does not support it.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">A node does not support the version, or has not reported its
    /// support. Nothing was changed.</exception>
    public async Task<int> UpgradeAsync(CancellationToken cancellationToken = default) =>
        (int)(await CallAsync("upgrade", "upgrade",
            (members, options) => members.RaiseClusterVersionAsync(new RaiseClusterVersionRequest(), options),
            cancellationToken).ConfigureAwait(false)).ClusterVersion;

    /// <summary>
    /// Makes a node take over a group that has permanently lost its quorum, and excludes the lost nodes from the group.
    /// The node's replica becomes authoritative, so choose the surviving replica with the newest log: compare
    /// <see cref="KvReplicaStatus.LastTerm"/>, then <see cref="KvReplicaStatus.LastIndex"/>. Recover the meta group
    /// first.
    /// </summary>
    /// <param name="endpoint">The node's client address.</param>
    /// <param name="group">The group's id.</param>
    /// <param name="lostNodes">The ids of the lost nodes.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvPreconditionFailedException">The group has a leader or can still elect one. Nothing was
    /// changed.</exception>
    /// <exception cref="KvUnavailableException">The node does not respond, or cannot read the current cluster map
    /// yet.</exception>
    public Task TakeOverAsync(string endpoint, ulong group, IEnumerable<ulong> lostNodes,
        CancellationToken cancellationToken = default) =>
        TakeOverAbandoningAsync(endpoint, group, lostNodes, [], cancellationToken);

    /// <summary>
    /// Works like <see cref="TakeOverAsync"/>, but can also restart a group that has lost all its voters. All keys of
    /// such a group are lost. To confirm that loss, the caller must list every keyspace that the group stores in
    /// <paramref name="keyspaces"/>, or the group is not restarted.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public async Task TakeOverAbandoningAsync(string endpoint, ulong group, IEnumerable<ulong> lostNodes,
        IEnumerable<string> keyspaces, CancellationToken cancellationToken = default) =>
        await new RecoveryCalls(_dispatcher, Endpoint.Parse(endpoint).First().Address).TakeOverAsync(
            new() { GroupId = group, LostNodes = { lostNodes }, AbandonedKeyspaces = { keyspaces } },
            _direct.Options(cancellationToken)).ConfigureAwait(false);

    /// <summary>
    /// Returns one node's cluster map and the ranges that its replicas have applied, even if both are stale. A recovery
    /// compares them to find the ranges that lose data.
    /// </summary>
    /// <param name="endpoint">The node's client address.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvUnavailableException">The node does not respond, or has no cluster map.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Task<(KvClusterMap Map, IReadOnlyList<KvRangePlace> HeldRanges)> InspectSurvivorAsync(string endpoint,
        CancellationToken cancellationToken = default) =>
        new RecoveryCalls(_dispatcher, Endpoint.Parse(endpoint).First().Address)
            .InspectAsync(_direct.Options(cancellationToken));

    /// <summary>
    /// Verifies the checksums of all data on one node's disk, and returns when that is complete. The node starts the
    /// repair of corrupt files by itself. The client's timeout applies to each poll, not to the whole verification.
    /// </summary>
    /// <param name="endpoint">The node's client address.</param>
    /// <param name="cancellationToken">Cancels the wait. The verification continues, and a later call waits for the
    /// same verification.</param>
    /// <exception cref="KvUnavailableException">The node does not respond.</exception>
    public Task<KvVerification> VerifyAsync(string endpoint, CancellationToken cancellationToken = default) =>
        _direct.VerifyAsync(endpoint, cancellationToken);

    /// <summary>
    /// Rewrites the files of one node that do not have its current encryption key, and returns when none is left. The
    /// node keeps serving meanwhile. The client's timeout applies to each poll, not to the whole rewrite.
    /// </summary>
    /// <param name="endpoint">The node's client address.</param>
    /// <param name="cancellationToken">Cancels the wait. The rewrite continues.</param>
    /// <exception cref="KvPreconditionFailedException">The node cannot rewrite a file, for example for lack of disk
    /// space.</exception>
    /// <exception cref="KvUnavailableException">The node does not respond.</exception>
    public Task<KvEncryptionStatus> RewriteFilesAsync(string endpoint, CancellationToken cancellationToken = default) =>
        _direct.RewriteFilesAsync(endpoint, cancellationToken);

    /// <summary>
    /// Sends a membership call with retries, which is safe because every membership call is idempotent.
    /// </summary>
    private Task<T> CallAsync<T>(string operation, string what,
        Func<Members.MembersClient, CallOptions, AsyncUnaryCall<T>> send, CancellationToken cancellationToken) =>
        _calls.CallAsync($"cluster.{operation}", what, group: 0, _client.Options.Timeout,
            (invoker, options) => send(new Members.MembersClient(invoker), options).ResponseAsync, cancellationToken);
}
