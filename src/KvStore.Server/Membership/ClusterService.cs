using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Membership;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Backups;
using KvStore.Server.Configuration;
using KvStore.Server.Connections;
using KvStore.Server.Encryption;
using KvStore.Server.Forwarding;
using KvStore.Server.Keyspaces;
using KvStore.Server.Requests;
using MetaVoters = KvStore.StateMachine.Placement.MetaVoters;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Membership;

/// <summary>
/// Implements kvstore.v1.Cluster: the cluster map, node status, verification and leadership transfer.
/// </summary>
internal sealed class ClusterService(KvNode node, RangeResolver ranges, Router router, KvStoreServerOptions options,
    NodeEncryption? encryption, ITimeSource time)
{
    /// <summary>
    /// How long a removed node tries to get the map from other nodes. It is shorter than a client's timeout, so that
    /// the client can still receive this node's last map, which lists other nodes to try.
    /// </summary>
    private static readonly TimeSpan AskOthersFor = TimeSpan.FromSeconds(1);

    private readonly MonotonicTime _started = time.Now;
    private readonly ulong _process = (ulong)Ambient.Random.Next(1, int.MaxValue);

    /// <summary>
    /// A removed node forwards this call, so a client that knows only its address still finds the cluster.
    /// </summary>
    public async Task<V1.ClusterMap> GetMap(GetMapRequest request, RequestContext context)
    {
        if (node is { Membership.State: MembershipState.Removed, Map: { } last } && !context.IsForwarded)
        {
            var brief = context.With(Ambient.UtcNow + AskOthersFor, context.CancellationToken);
            foreach (var other in last.Nodes.Where(other => other.Id != node.Id))
            {
                if (router.PeerOf(other.Id) is not { } peer) continue;
                try
                {
                    return await peer.SendAsync<GetMapRequest, V1.ClusterMap>(request, brief).ConfigureAwait(false);
                }
                catch (Exception e) when (Errors.CodeOf(e) is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
                {
                    // Try the next node.
                }
            }
        }
        if (request.Linearizable)
            await node.Maps.ReadAsync(CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        return DescribeMap(ClientAddresses.AuthorityOf(context));
    }

    /// <param name="authority">The address that the client connected to, or null if there is no client.</param>
    public V1.ClusterMap DescribeMap(string? authority)
    {
        if (node.Map is not { } map) throw new NodeException(node.View.NoMapError());
        var answer = new V1.ClusterMap
        {
            ClusterId = Convert.ToHexStringLower(node.ClusterId.Span), Revision = map.Revision,
            ClusterVersion = map.ClusterVersion, Recoveries = { map.Recoveries.Select(ToProto) },
            ReplicasPerGroup = (uint)map.ReplicasPerGroup,
            LastNodeId = map.LastNode.Value,
            RequestBytesMax = (uint)RequestLimits.MessageBytesMax(options),
            Keyspaces = { map.Keyspaces.Where(each => !each.Id.IsIndex).Select(KeyspaceMessages.ToProto) },
            Role = map.Role is { } role ? StandbyService.Describe(role) : null,
            DroppedKeyspaces = { map.Dropped.Recent.Select(KeyspaceMessages.ToProto) },
        };
        foreach (var keyspace in answer.Keyspaces)
            keyspace.Indexes.Add(Indexes.IndexMessages.DefinitionsOf(keyspace, map));
        foreach (var n in map.Nodes)
            answer.Nodes.Add(
                new V1.NodeDescriptor
                {
                    NodeId = n.Id.Value, ClientAddress = ClientAddresses.Find(node, n, authority),
                    PeerAddress = node.WithAddresses(n).PeerAddress, Zone = n.Zone, State = StateOf(n),
                    Region = n.Region, LeadersEvicted = n.LeadersEvicted,
                });
        foreach (var g in map.Groups)
        {
            var group = new V1.GroupDescriptor
            {
                GroupId = g.Id.Value, LeaderNode = node.LeaderOf(g.Id).Value, Term = node.TermOf(g.Id).Value,
                Replicas = { g.Replicas.Select(replica => ToProto(replica, map)) },
                Wanted = { g.Wanted.Select(replica => ToProto(replica, map)) },
                Unreachable = !node.ReachesQuorumOf(map, g),
                DesiredVoters = (uint)(g.Id == GroupId.Meta ? MetaVoters.Of(map, static _ => false)?.Count ?? 0
                    : g.Placement.IsNone ? 0 : map.VotersOf(g.Placement)),
            };
            answer.Groups.Add(group);
        }

        foreach (var r in map.Ranges.Where(each => !each.Keyspace.IsIndex)) answer.Ranges.Add(Errors.ToProto(r, map));
        return answer;
    }

    public Task<ProbeResponse> Probe(ProbeRequest request, RequestContext context) =>
        Task.FromResult(new ProbeResponse
        {
            NodeId = node.Id.Value, MapRevision = node.Map?.Revision ?? 0,
            CurrentGroups = { node.CurrentGroups(time.Now).Select(group => group.Value) },
        });

    public Task<StatusResponse> Status(StatusRequest request, RequestContext context)
    {
        var status = node.Status();
        var answer = new StatusResponse
        {
            NodeId = status.Id.Value,
            Version = typeof(ClusterService).Assembly.GetName().Version!.ToString(3),
            RuntimeVersion = Environment.Version.ToString(),
            Ready = status.NotReady is null,
            NotReadyReason = status.NotReady?.Text ?? "",
            NotReadyCause = (V1.ErrorReason)(status.NotReady?.Cause ?? default),
            WalBytes = (ulong)status.WalBytes,
            UptimeMs = (ulong)(time.Now - _started).TotalMilliseconds,
            ClusterId = Convert.ToHexStringLower(status.ClusterId.Span),
            NewestClusterVersion = StateMachine.Placement.ClusterVersions.Newest,
            RequiresTls = options.Tls == TlsMode.Required,
            EtcdPasswordsWithoutTls = options.EtcdPasswordsWithoutTls,
            Encryption = encryption?.Status ?? new EncryptionStatus(),
        };
        if (ReusedHttp2Streams.Warning is { } warning) answer.Warnings.Add(warning);
        if (node.ReportMemory() is { } memory)
            answer.Memory = new MemoryStatus
            {
                LimitBytes = (ulong)memory.LimitBytes, UsedBytes = (ulong)memory.UsedBytes, Level = (uint)memory.Level,
                BytesByUse = { memory.Uses.ToDictionary(use => use.Name, use => (ulong)use.Bytes) },
            };
        foreach (var peer in node.RoundTrips.Peers)
            answer.RoundTripMicroseconds[peer.Node.Value] = (ulong)peer.Smoothed.TotalMicroseconds;
        foreach (var r in status.Replicas)
        {
            var hash = new byte[8];
            System.Buffers.Binary.BinaryPrimitives.WriteUInt64LittleEndian(hash, r.StateHash);
            answer.Replicas.Add(new V1.ReplicaStatus
            {
                GroupId = r.Group.Value,
                ReplicaId = r.Replica.Value,
                Role = r.StoppedReason is not null ? "stopped" : RoleName(r.Role),
                Term = r.Term.Value,
                LeaderNode = r.Leader.Value,
                CommitIndex = r.Commit.Value,
                AppliedIndex = r.Applied.Value,
                LastIndex = r.Last.Value,
                LastTerm = r.LastTerm.Value,
                FirstIndex = r.First.Value,
                Keys = (ulong)r.Keys,
                StateHash = UnsafeByteOperations.UnsafeWrap(hash),
                StoppedReason = r.StoppedReason ?? "",
                Removed = r.StoppedReason == Node.Replicas.GroupReplica.RemovedReason,
                Corruption = r.Corruption ?? "",
                Sessions = (ulong)r.Sessions,
                WritesPerSecondMax = (ulong)r.WritesPerSecondMax,
                Reconciliation = r.Reconciliation ?? "",
                TornTransactions = { r.TornTransactions },
            });
            if (r.CompleteAt is { } complete)
                answer.Replicas[^1].CompleteAgoMs = (ulong)Math.Ceiling((time.Now - complete).TotalMilliseconds);
            if (r.WholeAt is { } whole) answer.Replicas[^1].WholeAgoMs = (ulong)(time.Now - whole).TotalMilliseconds;
        }

        return Task.FromResult(answer);
    }

    public Task<VerifyResponse> Verify(VerifyRequest request, RequestContext context)
    {
        var scrubber = node.Scrubber!;
        // A ticket identifies a verification: its upper half names the process and its lower half the request. If this
        // process did not issue the ticket, for example because the node has restarted, start a new verification.
        var number = request.Ticket >> 32 == _process ? (long)(request.Ticket & uint.MaxValue) : scrubber.Request();
        var answer = new VerifyResponse { Ticket = (_process << 32) | (ulong)number, Done = scrubber.IsServed(number) };
        var status = scrubber.Status;
        answer.Bytes = (ulong)status.PassBytes;
        answer.Corruptions.AddRange(status.PassFindings.Select(
            each => new Corruption { Path = each.Path, Problem = each.Problem, Remedy = each.Remedy }));
        answer.Corruptions.AddRange(node.Status().Replicas.Where(each => each.HasFailed).Select(
            each => new Corruption
            {
                Path = $"groups/{each.Group}", Problem = $"the replica has stopped: {each.StoppedReason}",
                Remedy = "The cluster rebuilds it if the group has a quorum.",
            }));
        return Task.FromResult(answer);
    }

    public Task<EncryptionStatus> RewriteFiles(RewriteFilesRequest request, RequestContext context) =>
        Task.FromResult(encryption?.Rewrite(request) ?? new EncryptionStatus());

    public async Task<TransferLeadershipResponse> TransferLeadership(TransferLeadershipRequest request,
        RequestContext context)
    {
        var group = new GroupId(request.GroupId);
        var target = new NodeId(request.TargetNode);
        var replicas = ranges.Map.Find(group)?.Replicas
            ?? throw PendingDenials.Unknown($"group_id: there is no group {group}");
        if (replicas.All(r => r.Node != target))
            throw PendingDenials.Unknown($"target_node: node {target} has no replica of group {group}");
        if (replicas.All(r => r.Node != target || r.IsReadReplica))
            throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"target_node: node {target} has only a read replica of group {group}, which cannot lead");
        if (node.LeaderOf(group) != target && node.Health.TransferRefusal(target) is { } refusal)
            throw new NodeException(NodeErrorCode.FailedPrecondition, $"target_node: {refusal}");
        if (node.Leads(group))
        {
            if (target != node.Id && !node.TransferLeadership(group, target))
                throw new NodeException(NodeErrorCode.Unavailable,
                    $"leadership of group {group} cannot be transferred now");
            return new TransferLeadershipResponse();
        }

        var leader = node.LeaderOf(group);
        if (context.IsForwarded || router.PeerOf(leader) is not { } peer)
            throw new NodeException(
                new NodeError(NodeErrorCode.NotLeader, $"this node does not lead group {group}")
                {
                    LeaderNode = leader,
                });
        return await peer.SendAsync<TransferLeadershipRequest, TransferLeadershipResponse>(request, context)
            .ConfigureAwait(false);
    }

    private static V1.ReplicaDescriptor ToProto(StateMachine.Placement.ReplicaDescriptor replica,
        StateMachine.Placement.ClusterMap map) => new()
    {
        ReplicaId = replica.Id.Value, NodeId = replica.Node.Value, Lost = map.IsLost(replica),
        Learner = replica.Kind == StateMachine.Placement.ReplicaKind.Learner, ReadReplica = replica.IsReadReplica,
    };

    private static RecoveryDescriptor ToProto(StateMachine.Placement.QuorumRecovery mark) =>
        new() { LostNodes = { mark.LostNodes.Select(id => id.Value) }, UnixTimeMs = mark.UnixTimeMilliseconds };

    private static V1.NodeState StateOf(StateMachine.Placement.NodeDescriptor node) => (V1.NodeState)node.State switch
    {
        V1.NodeState.Active when node.IsExpected => V1.NodeState.Expected,
        V1.NodeState.Active when node.IsGivenUp => V1.NodeState.Lost,
        var state => state,
    };

    private static string RoleName(RaftRole role) => role switch
    {
        RaftRole.Leader => "leader",
        RaftRole.Follower => "follower",
        RaftRole.Candidate => "candidate",
        RaftRole.PreCandidate => "pre-candidate",
        _ => throw new ArgumentOutOfRangeException(nameof(role)),
    };
}
