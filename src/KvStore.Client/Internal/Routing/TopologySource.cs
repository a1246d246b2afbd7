using System.Collections.Concurrent;
using System.Collections.Frozen;
using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol;
using KvStore.Protocol.Tls;
using KvStore.Protocol.V1;
using KvStore.Shared.Versions;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Caches the newest cluster map that any node has returned. The first map comes from one endpoint
/// (<see cref="InitialMapFetcher"/>). A refresh asks several nodes concurrently, so that an unresponsive or partitioned
/// node cannot keep the client from seeing a newer map.
/// </summary>
internal sealed class TopologySource(ConnectionTable connections, string[] seeds, PortDiagnostics? advice,
    InitialMapFetcher firstContact, SuccessorSearch successors, TimeProvider time, ILogger log)
{
    /// <summary>
    /// The number of cluster maps whose size limits a call must exceed before it is refused. One map is not enough,
    /// because it may have been requested before the limits were raised.
    /// </summary>
    private const int MapsBeforeRefusal = 2;

    private const int AskedAtOnce = 3;
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan SearchInterval = TimeSpan.FromSeconds(0.5);
    /// <summary>How long a new client that has found an open cluster waits for its other site to answer.</summary>
    private static readonly TimeSpan OtherSiteWait = TimeSpan.FromSeconds(0.5);
    /// <summary>
    /// The delay between refreshes. Jitter is added, so that the clients of a failed node do not all connect to the
    /// other nodes at the same time.
    /// </summary>
    private static readonly TimeSpan PauseBetweenRefreshes = TimeSpan.FromMilliseconds(20);

    private static readonly Failure UnrelatedClusters = new(ErrorCode.Unavailable,
        "the endpoints belong to different clusters, which share no data. List only the nodes of one cluster and of "
        + "its standby. To find the cause, run kvctl doctor with the same endpoints")
    {
        IsClusterReplaced = true,
    };

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<ulong, GroupRoute> _groups = new();
    private Task<Failure?>? _refresh;
    private volatile Task? _firstFullRound;
    private bool _refreshing;
    private int _rotation = Ambient.Random.Next(1024);
    /// <summary>
    /// The round-robin counter that selects the nodes for a refresh of the map. Retries have their own counter. Each
    /// retry also refreshes the map, so a shared counter would advance twice per retry, and retries would skip every
    /// other node.
    /// </summary>
    private int _refreshRotation = Ambient.Random.Next(1024);
    private long _refreshedAt;
    private long? _searchedAt;
    private volatile bool _isReadOnly;
    /// <summary>Whether a node has refused a call because of the cluster's role since the last search.</summary>
    private volatile bool _wasRefused;
    private volatile bool _staysOnStandby;
    private volatile bool _hasRejectedTrial;
    private volatile bool _acceptsAnyCluster;
    private volatile int _generation;
    private uint _clusterVersion;
    private Topology _current = Topology.Empty;
    private volatile FrozenDictionary<string, SizeLimits> _limits = FrozenDictionary<string, SizeLimits>.Empty;

    public Topology Current => Volatile.Read(ref _current);

    /// <summary>
    /// The generation that requests carry. A client of a single site omits generation 0, because its cluster may still
    /// become a standby. A client that may list another site always names a generation, which a trial refuses.
    /// </summary>
    public int? RequiredGeneration => _generation switch
    {
        _ when Current.ClusterId.Length == 0 => _hasRejectedTrial ? Generations.Standby : null,
        > 0 and var own => own,
        0 when successors.HasSeenOtherSite => 0,
        Generations.Standby when MayListOtherSite => Generations.Standby,
        _ => null,
    };

    private bool MayListOtherSite => !_staysOnStandby
        && (successors.HasSeenOtherSite || successors.Outside(Current.ClusterId, ListedNodes).Length > 0);

    public TenantIndexes TenantIndexes { get; private set; } = new([]);

    /// <summary>The nodes of the newest map, including those without a usable address.</summary>
    public IReadOnlyList<NodeDescriptor> ListedNodes { get; private set; } = [];

    public VersionCheck Version { get; } = new();

    /// <summary>The highest cluster version that a node has reported, or 0 before the first map.</summary>
    public uint ClusterVersion => Volatile.Read(ref _clusterVersion);

    /// <summary>
    /// Whether a node has reported a cluster version that enables the feature. The cluster version never decreases.
    /// </summary>
    public bool Supports(ClusterFeature feature) => feature.IsEnabledAt(ClusterVersion);

    /// <summary>
    /// Whether a node refused a request only because it has not yet seen a cluster upgrade that another node has
    /// already reported.
    /// </summary>
    public bool IsFromOutdatedMap(Failure failure) => failure.RequiredClusterVersion <= ClusterVersion;

    /// <summary>
    /// Whether the client has finished requesting the map from other nodes besides its first endpoint. Until then, all
    /// maps may have come from one node, which may lag behind the others.
    /// </summary>
    public bool HasAskedOthers => _firstFullRound is { IsCompleted: true };

    /// <summary>
    /// Whether the client has fetched enough cluster maps to fail a call because of a size limit. A single map may
    /// simply be outdated.
    /// </summary>
    public bool MayRefuseAfter(int maps) => maps >= MapsBeforeRefusal && HasAskedOthers;

    /// <summary>The timestamp at which the last refresh finished.</summary>
    public long RefreshedAt => Volatile.Read(ref _refreshedAt);

    /// <summary>
    /// Is called after every refresh, with null on success, or with the failure if no node returned a map.
    /// </summary>
    public Action<Failure?>? Refreshed { get; set; }

    /// <summary>Is called when a map names a new leader for any group.</summary>
    public Action? LeaderChanged { get; set; }

    /// <summary>Is called with the endpoints and the nodes' addresses when a newer map is stored.</summary>
    public Action<IEnumerable<string>>? AddressesListed { get; set; }

    /// <summary>The size limits of a keyspace, or null if the newest map does not have it.</summary>
    public SizeLimits? LimitsOf(string keyspace) => _limits.GetValueOrDefault(keyspace);

    /// <summary>
    /// Starts a refresh of the map, or joins the refresh in progress. The task completes when one node has returned a
    /// map or all nodes have failed.
    /// </summary>
    public Task<Failure?> RefreshAsync()
    {
        lock (_gate)
        {
            if (_refreshing) return _refresh!;
            _refreshing = true;
            var pause = _refresh is null ? TimeSpan.Zero : Backoff.WithJitter(PauseBetweenRefreshes);
            return _refresh = Task.Run(() => RefreshAsync(pause));
        }
    }

    /// <summary>The addresses that the application gave.</summary>
    public IReadOnlyList<string> Endpoints => seeds;

    public SuccessorSearch Successors => successors;

    /// <summary>Ends the search for an open site, because the client operates this standby or is disposed.</summary>
    public void StayOnStandby() => _staysOnStandby = true;

    /// <summary>Lets a diagnosis start from any cluster, because it must examine endpoints that disagree.</summary>
    public void AcceptAnyCluster() => _acceptsAnyCluster = true;

    /// <summary>Makes sure that a call which needs no map is not sent to a random one of several sites.</summary>
    /// <exception cref="KvPreconditionFailedException">The endpoints lead to unrelated clusters.</exception>
    public async Task ChooseSiteAsync(TimeSpan limit, CancellationToken cancellationToken)
    {
        if (seeds.Length == 1 || Current.ClusterId.Length > 0) return;
        var wait = TimeSpan.FromTicks(Math.Clamp(limit.Ticks, 0, TimeSpan.TicksPerMinute));
        var refresh = RefreshAsync();
        // The call itself reports a timeout or a cancellation.
        await ((Task)refresh).WaitAsync(wait, Ambient.Time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (refresh.IsCompleted && await refresh.ConfigureAwait(false) is { IsClusterReplaced: true } failure)
            throw FailureTranslation.ToException(failure, failure.Message, KvOutcome.NotApplied);
    }

    /// <summary>
    /// Starts a search for the open site if a closed one has refused a call. That failure is returned as a transient
    /// one if the endpoints may include another site.
    /// </summary>
    public Failure NoteRefusal(Failure failure)
    {
        if (failure is not { Reason: KvErrorReason.Standby, Code: ErrorCode.FailedPrecondition }) return failure;
        Ambient.Sometimes("a closed site refuses a client");
        _wasRefused = true;
        _ = RefreshAsync();
        return MayListOtherSite ? failure with { Code = ErrorCode.Unavailable } : failure;
    }

    /// <returns>False if the map describes another cluster.</returns>
    public bool TryLearn(ClusterMap map)
    {
        if (map.ClusterId == Current.ClusterId) Follow(map);
        if (MergeMap(map)) LeaderChanged?.Invoke();
        return map.ClusterId == Current.ClusterId;
    }

    /// <returns>Null, or the failure if the map describes another cluster.</returns>
    public Failure? Learn(ClusterMap map, string address)
    {
        var reachability = connections.To(address).Reachability;
        if (TryLearn(map))
        {
            reachability.MarkOwnCluster();
            return null;
        }
        // The map belongs to another cluster. The node cannot detect that if the request has named no cluster.
        reachability.MarkOtherCluster();
        return new Failure(ErrorCode.Unavailable, $"{address}: this node belongs to another cluster, {map.ClusterId}")
        {
            IsOtherCluster = true,
        };
    }

    /// <summary>Checks in the background, at a limited rate, whether a failing address works again.</summary>
    public void Probe(NodeConnection connection)
    {
        if (connection.Reachability.TryBeginProbe()) _ = Task.Run(() => AskAsync(connection.Address));
    }

    public void Learn(RangeDescriptor range)
    {
        // The next cluster map supplies a range whose keyspace the error does not name.
        if (range.Keyspace.Length == 0) return;
        lock (_gate) Volatile.Write(ref _current, _current.With(RouteOf(range)));
    }

    /// <summary>The address of a node, if the map names it.</summary>
    public string? AddressOf(ulong node) => Current.Nodes.GetValueOrDefault(node);

    /// <summary>
    /// Addresses to try for a call that any node answers, in an order that changes from call to call. Addresses that
    /// are failing come last, after those that have been unavailable.
    /// </summary>
    public string[] Candidates() => Candidates(ref _rotation, static each => each.Reachability.Avoidance);

    private string[] Candidates(ref int rotation, Func<NodeConnection, long> rank)
    {
        var turn = (uint)Interlocked.Increment(ref rotation);
        var byFailure = Current.Nodes.Values.Concat(seeds).Distinct().Select(connections.To)
            .ToLookup(each => each.Reachability.IsFailing);
        foreach (var failing in byFailure[true]) Probe(failing);
        // In a common rotation, one address would take the turns of all failing addresses before it.
        return [.. Rotate([.. byFailure[false]]), .. Rotate([.. byFailure[true]])];

        IEnumerable<string> Rotate(NodeConnection[] all) =>
            all.Select((_, index) => all[(turn + index) % all.Length]).OrderBy(rank).Select(each => each.Address);
    }

    /// <returns>Whether the known leader of any group has changed.</returns>
    private bool MergeMap(ClusterMap map, bool isSuccessor = false)
    {
        lock (_gate)
        {
            if (isSuccessor) _groups.Clear();
            var known = isSuccessor ? Topology.Empty : _current;
            if (known.ClusterId.Length > 0 && map.ClusterId != known.ClusterId)
            {
                Log.OtherCluster(log, known.ClusterId, map.ClusterId);
                return false;
            }
            // Ignore a late answer from before a promotion, or from the same site before it was wiped.
            if (known.ClusterId.Length > 0 && Generations.Of(map.Role) < RequiredGeneration) return false;
            if (map.Revision >= known.Revision) _generation = Generations.Of(map.Role);
            Volatile.Write(ref _clusterVersion, Math.Max(_clusterVersion, map.ClusterVersion));
            if (map.Revision >= known.Revision) _isReadOnly = map.Role?.Kind == ClusterRoleKind.ReadOnly;
            if (map.Revision >= known.Revision) _limits = SizeLimits.Of(map);
            var leaderChanged = false;
            foreach (var group in map.Groups)
            {
                var route = GroupOf(group.GroupId);
                route.Locate([.. group.Replicas.Where(r => !r.Learner).Select(r => r.NodeId)],
                    [.. group.Replicas.Where(r => r.Learner).Select(r => r.NodeId)]);
                leaderChanged |= route.Learn(group.LeaderNode, group.Term);
            }
            if (known.ClusterId.Length > 0
                && (map.Revision < known.Revision || (map.Revision == known.Revision && !known.IsPatched)))
                return leaderChanged;
            ListedNodes = map.Nodes;
            TenantIndexes = new(map.Keyspaces);
            var nodes =
                map.Nodes.Where(n => Endpoint.IsAddress(n.ClientAddress)).ToFrozenDictionary(n => n.NodeId,
                    n => n.ClientAddress);
            AddressesListed?.Invoke(seeds.Concat(nodes.Values));
            var routes = Version.Examine(map) is null ? map.Ranges.Select(RouteOf) : [];
            Volatile.Write(ref _current, new Topology(map.ClusterId, map.Revision, nodes, routes));
            return leaderChanged;
        }
    }

    /// <summary>Takes the first map from the newest open site among the endpoints.</summary>
    /// <returns>Null, or the reason why the client must not use the map's cluster.</returns>
    private async Task<Failure?> BindAsync(ClusterMap map, string address)
    {
        successors.MarkOwn(address, map.ClusterId);
        Task<ClusterMap?>? unfinished = null;
        while (successors.Outside(map.ClusterId, map.Nodes) is [_, ..] others)
        {
            var generation = Generations.Of(map.Role);
            var search = successors.FindAsync(map.ClusterId, generation, others);
            if (generation >= 0 && map.Role is null or { Kind: ClusterRoleKind.Primary }
                && await Task.WhenAny(search, Ambient.Delay(OtherSiteWait)).ConfigureAwait(false) != search)
            {
                unfinished = search;
                break;
            }
            if (await search.ConfigureAwait(false) is not { } successor) break;
            map = successor;
        }

        if (!_acceptsAnyCluster && Current.ClusterId.Length == 0 && Reject(map, address) is { } rejection)
            return rejection;
        if (!Follow(map)) MergeMap(map);
        if (unfinished is not null) _ = Task.Run(async () => Follow(await unfinished.ConfigureAwait(false)));
        _ = SearchFromStandbyAsync();
        return null;
    }

    /// <summary>Returns a failure if the application may mean another cluster than that of the first map.</summary>
    private Failure? Reject(ClusterMap map, string address)
    {
        if (successors.HasFoundUnrelated(map.ClusterId)) return UnrelatedClusters;
        if (Generations.Of(map.Role) != Generations.Trial || successors.Outside(map.ClusterId, map.Nodes) is [])
            return null;

        _hasRejectedTrial = true;
        return new Failure(ErrorCode.Unavailable,
            $"{address}: this cluster was promoted as a trial, and serves only clients that list no other endpoints");
    }

    /// <summary>Keeps looking for the open site, because a standby does not refuse stale reads.</summary>
    private async Task SearchFromStandbyAsync()
    {
        while (_generation == Generations.Standby && MayListOtherSite)
        {
            await RefreshAsync().ConfigureAwait(false);
            await Task.Delay(AskTimeout, time).ConfigureAwait(false);
        }
    }

    /// <summary>Searches for a successor if there is a sign of one. Returns whether the client has moved.</summary>
    private async Task<bool> FollowSuccessorAsync(bool hasAnswered)
    {
        var isWanted = _generation == Generations.Standby ? MayListOtherSite
            : _isReadOnly || _wasRefused || seeds.Any(seed => connections.To(seed).Reachability.Successor is not null);
        if (!isWanted || connections.Only is not null || Current.ClusterId.Length == 0
            || (hasAnswered && _searchedAt is { } last && time.GetElapsedTime(last) < SearchInterval))
            return false;
        _wasRefused = false;
        var map = await successors.FindAsync(Current.ClusterId, _generation, seeds).ConfigureAwait(false);
        _searchedAt = time.GetTimestamp();
        return Follow(map);
    }

    /// <summary>
    /// Switches to the map's cluster if it succeeds the client's. A promoted standby has raised its ids, so it reports
    /// the client's sessions as expired, its leases as unknown and its watches as compacted.
    /// </summary>
    private bool Follow(ClusterMap? map)
    {
        string previous;
        var wasClosed = _isReadOnly || _generation == Generations.Standby;
        lock (_gate)
        {
            previous = _current.ClusterId;
            if (map is null || !SuccessorSearch.Succeeds(map, previous, _generation)
                || (_staysOnStandby && _generation == Generations.Standby))
                return false;
            MergeMap(map, isSuccessor: true);
        }
        Log.Successor(log, previous, map.ClusterId);
        // A closed cluster is about to refuse the writes in flight, whose outcomes would otherwise be unknown.
        _ = connections.ReplaceAllAsync(wasClosed ? Ambient.Delay(AskTimeout) : Task.CompletedTask);
        LeaderChanged?.Invoke();
        return true;
    }

    private GroupRoute GroupOf(ulong id) => _groups.GetOrAdd(id, static i => new GroupRoute(i));

    private RangeRoute RouteOf(RangeDescriptor range) =>
        new(range.RangeId, range.Epoch, range.Keyspace, range.Start.Memory, range.End.Memory, GroupOf(range.Group))
        {
            KeyspaceId = range.KeyspaceId, IsShardedAnywhere = range.Sharding == Sharding.Anywhere,
            IsShardedByPrefix = range.Sharding == Sharding.ByPrefix,
            SpreadPrefixes = [.. range.SpreadPrefixes.Select(prefix => new KvBytes(prefix.Memory))],
        };

    private async Task<Failure?> RefreshAsync(TimeSpan pause)
    {
        if (pause > TimeSpan.Zero) await Task.Delay(pause, time).ConfigureAwait(false);
        Failure? failure = null;
        // No node is avoided, because it may be the only one that knows the leader of its groups.
        var candidates = Candidates(ref _refreshRotation, static _ => 0);
        foreach (var addresses in candidates.Chunk(AskedAtOnce))
        {
            var hadSlowNode = failure is { HasSlowNode: true };
            failure = await AskAsync(addresses).ConfigureAwait(false);
            if (failure is null or { IsClusterReplaced: true }) break;
            if (hadSlowNode) failure = failure with { HasSlowNode = true };
        }
        if (await FollowSuccessorAsync(hasAnswered: failure is null).ConfigureAwait(false)) failure = null;
        if (failure is not null && seeds.All(seed => connections.To(seed).Reachability.IsOtherCluster))
            failure = new Failure(ErrorCode.Unavailable,
                $"this client belongs to cluster {Current.ClusterId}, but its endpoints now lead to another cluster. "
                + "If the cluster was replaced on purpose, create a new client")
            {
                IsClusterReplaced = true,
            };
        if (failure is not null) Log.NoMap(log, failure.Message);
        Volatile.Write(ref _refreshedAt, time.GetTimestamp());
        lock (_gate) _refreshing = false;
        Refreshed?.Invoke(failure);
        return failure;
    }

    /// <summary>
    /// Asks several nodes for the map. Returns null as soon as one succeeds. Later responses are still applied when
    /// they arrive.
    /// </summary>
    private async Task<Failure?> AskAsync(string[] addresses)
    {
        var open = Current.ClusterId.Length > 0
            ? [.. addresses.Select(AskAsync)] : await firstContact.AskAsync(addresses, AskAsync).ConfigureAwait(false);
        if (open.Count == addresses.Length) _firstFullRound ??= Task.WhenAll(open);
        var failures = new List<Failure>();
        while (open.Count > 0)
        {
            var ended = await Task.WhenAny(open).ConfigureAwait(false);
            open.Remove(ended);
            if (await ended.ConfigureAwait(false) is not { } failure) return null;
            failures.Add(failure);
        }
        // All nodes have the same users, so an authentication failure at one node applies to all of them.
        if (failures.Find(f => f.Code == ErrorCode.Unauthenticated) is { } stranger) return stranger;
        if (failures.Find(f => f.IsClusterReplaced) is { } unrelated) return unrelated;
        // A transient failure takes precedence, because an unreachable node may recover.
        return (failures.Find(f => !f.IsFinal) ?? failures[0]) with
        {
            Message = string.Join("; ", failures.Select(f => f.Message).Order(StringComparer.Ordinal)),
            HasSlowNode = failures.Exists(f => f.Code == ErrorCode.DeadlineExceeded),
        };
    }

    /// <summary>
    /// Diagnoses an address that does not speak gRPC or that rejects the client's certificate. Returns a more specific
    /// failure, or null if neither is the cause.
    /// </summary>
    public async Task<Failure?> WrongPortAsync(Failure failure, string address)
    {
        if (advice is null || failure is not { OutcomeUnknown: true, Code: ErrorCode.Unavailable, Cause: not null })
            return null;
        if (await advice.AskAsync(address).ConfigureAwait(false) is { } told)
            return new Failure(ErrorCode.InvalidArgument, told) { Cause = failure.Cause };
        return await advice.AskForRefusalAsync(address).ConfigureAwait(false) is { } refusal
            ? new Failure(ErrorCode.Unspecified, refusal) { Cause = failure.Cause, Denied = true } : null;
    }

    /// <summary>
    /// Requests the map from one node. Until the client has its first map, a call keeps running after this method times
    /// out. Cancelling it would abort a connection that is still being established, which the next call can reuse.
    /// </summary>
    private async Task<ClusterMap> MapOfAsync(string address)
    {
        var deadline = Ambient.UtcNow + (Current.ClusterId.Length == 0 ? ClientTls.HandshakeMax : AskTimeout);
        var answer = connections.To(address).Cluster.GetMapAsync(new GetMapRequest(), deadline: deadline).ResponseAsync;
        try
        {
            return await answer.WaitAsync(AskTimeout, Ambient.Time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            if (connections.To(address).Reachability is { HasAnswered: false } silent) silent.MarkFailing();
            // This method reports the timeout. If the call fails later, only observe its exception, so that it is not
            // reported as an unobserved task exception.
            _ = answer.ContinueWith(static late => late.Exception, TaskScheduler.Default);
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, ""));
        }
    }

    private async Task<Failure?> AskAsync(string address)
    {
        try
        {
            var isFirst = Current.ClusterId.Length == 0;
            var map = await MapOfAsync(address).ConfigureAwait(false);
            if (map.Ranges.Count == 0)
                return new Failure(ErrorCode.Unavailable, $"{address}: the cluster is not initialized yet");
            if (Current.ClusterId.Length == 0 && await BindAsync(map, address).ConfigureAwait(false) is { } rejection)
                return rejection;
            // The client may have chosen another site than this node's.
            return Learn(map, address) is { } foreign && !isFirst ? foreign : null;
        }
        catch (Exception e) when (e is RpcException or ObjectDisposedException or InvalidOperationException)
        {
            var failure = FailureReader.Read(e, address);
            return Current.ClusterId.Length == 0
                && await WrongPortAsync(failure, address).ConfigureAwait(false) is { } wrong ? wrong : failure;
        }
    }
}
