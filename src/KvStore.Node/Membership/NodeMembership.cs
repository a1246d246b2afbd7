using KvStore.Node.Consensus;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Startup;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Membership;

/// <summary>
/// Owns the node's <see cref="MembershipState"/>: bootstrapping a cluster, joining one, replacing a lost node, and
/// being removed. A node is a member for as long as it has a replica of the meta group. Thread-safe.
/// </summary>
public sealed class NodeMembership
{
    private readonly NodeOptions _options;
    private readonly DataDirectory _directory;
    private readonly ReplicaRegistry _registry;
    private readonly ITransport _transport;
    private readonly BackgroundWorker _background;
    private readonly NodeFailure _failure;
    private readonly BootstrapHandshake _greetings;
    private readonly Action<GroupDescriptor> _createMeta;
    /// <summary>
    /// If set, the next message from the meta group's leader creates this node's replica of that group.
    /// </summary>
    private volatile bool _acceptsMetaReplica;
    /// <summary>
    /// Whether the replica of the meta group is being rebuilt. If so, its removal does not remove the node.
    /// </summary>
    private volatile bool _rebuildsMetaReplica;
    private volatile ReadinessFailure? _refusal;

    internal NodeMembership(NodeOptions options, DataDirectory directory, PeerIdentities peers,
        ReplicaRegistry registry, ITransport transport, BackgroundWorker background, NodeFailure failure,
        Action<GroupDescriptor> createMeta)
    {
        (_options, _directory, _registry, _transport) = (options, directory, registry, transport);
        (_background, _failure, _createMeta) = (background, failure, createMeta);
        _greetings = new BootstrapHandshake(options, transport, background, peers, ReplaceLostNode);
    }

    /// <summary>The current state.</summary>
    public MembershipState State =>
        _greetings.Awaited is not null ? MembershipState.Bootstrapping
        : _directory.Identity.Admission == AdmissionState.AwaitingReplacement ? MembershipState.AwaitingReplacement
        : _registry.View.Find(GroupId.Meta) is not null ? MembershipState.Member
        : !_rebuildsMetaReplica && _directory.Removed.HasAny(GroupId.Meta) ? MembershipState.Removed
        : MembershipState.Joining;

    /// <summary>
    /// Whether the node has no replicas and must not vote yet. The host then asks the cluster to admit the node. It
    /// does so even while the node is bootstrapping, because the node may really be an initial member that has lost its
    /// disk.
    /// </summary>
    public bool AwaitsAdmission => State is MembershipState.Bootstrapping or MembershipState.AwaitingReplacement;

    /// <summary>Why the state keeps the node from serving, or null if it does not.</summary>
    internal ReadinessFailure? NotReady => State switch
    {
        MembershipState.Bootstrapping =>
            _refusal ?? (_greetings.Awaited is { } awaited ? new(NodeErrorReason.Other, awaited) : null),
        MembershipState.AwaitingReplacement =>
            _refusal ?? new(NodeErrorReason.Other, "the node is waiting to replace a lost node"),
        MembershipState.Removed => new(NodeErrorReason.NodeRemoved, "this node was removed from the cluster"),
        _ => null,
    };

    /// <inheritdoc cref="BootstrapHandshake.CommonVersion"/>
    internal uint? InitialMembersVersion => _greetings.CommonVersion;

    /// <summary>Records that the cluster has admitted this node as the replacement of a lost node.</summary>
    /// <param name="lostReplica">The highest replica id of the lost node. Only higher ids belong to this node.</param>
    public void ReplaceLostNode(ReplicaId lostReplica) => _background.Post(() =>
    {
        if (!AwaitsAdmission) return;
        _directory.Admit(lostReplica);
        _greetings.End();
        _acceptsMetaReplica = true;
    });

    /// <summary>Records why the cluster has not admitted this node yet, for the readiness probe.</summary>
    public void AdmissionRefused(ReadinessFailure refusal) => _refusal = refusal;

    /// <summary>
    /// Asks whether another node is down and may be replaced. Only the leader of the meta group can tell.
    /// </summary>
    /// <returns>The reason why the node cannot be replaced now, or null if it can.</returns>
    public Task<NodeError?> CheckReplaceableAsync(NodeId node)
    {
        var check = new NodeReplacementCheck(node);
        if (_failure.Exception is not null) check.Complete(_failure.AsError() with { OutcomeUnknown = false });
        else if (_registry.View.Find(GroupId.Meta) is not { } meta)
            check.Complete(new NodeError(NodeErrorCode.NotLeader, "this node has no replica of the meta group"));
        else if (!meta.View.IsLeader) check.Complete(meta.NotLeaderError());
        else meta.Loop.Post(LoopInput.CheckReplacement(meta, check));
        return check.Result;
    }

    /// <summary>Whether this node must host the replica: it is assigned here, and neither lost nor removed.</summary>
    internal bool Owns(ReplicaDescriptor replica) => replica.Node == _options.Id
        && _directory.Identity.MayOwn(replica.Id) && !_directory.Removed.Has(replica.Id);

    /// <summary>Starts bootstrapping if the node has no cluster map.</summary>
    internal void Start()
    {
        _acceptsMetaReplica = !_directory.HasInitialMetaReplica && _registry.View.Find(GroupId.Meta) is null;
        if (_registry.View.Map is null) Bootstrap();
    }

    internal void Received(NodeId from, PeerFrame frame) => _greetings.Received(from, frame);

    /// <summary>
    /// Handles a message from the meta group's leader. A node without a map learns its replica id from this message.
    /// </summary>
    /// <returns>The local replica of the meta group if it must be rebuilt; otherwise null.</returns>
    internal GroupReplica? MetaLeaderAddressed(ReplicaId addressee)
    {
        if (_acceptsMetaReplica)
        {
            var own = new ReplicaDescriptor(addressee, _options.Id, ReplicaKind.Learner) { Joins = true };
            if (!Owns(own)) return null;
            _acceptsMetaReplica = false;
            _createMeta(new GroupDescriptor(GroupId.Meta, [own]));
            return null;
        }
        if (_registry.View.Find(GroupId.Meta) is not { } local) return null;
        if (addressee > local.Id) _rebuildsMetaReplica = true;
        return addressee > local.Id || local.StoppedReason is not null ? local : null;
    }

    internal void MetaReplicaStarted() => _rebuildsMetaReplica = false;

    /// <summary>
    /// Called after the local replica of the meta group was removed. The node then accepts a new replica from that
    /// group's leader, because its last applied map may be too old to list the new replica.
    /// </summary>
    internal void MetaReplicaRemoved() => _acceptsMetaReplica = true;

    /// <summary>
    /// Stops the node when a peer reports that the cluster has abandoned its replicas. Together with other lost nodes
    /// they could form a quorum and serve outdated data.
    /// </summary>
    internal void ReplicasAbandoned(ReplicaId lostReplica) => _background.Post(() =>
    {
        if (!_directory.Identity.MayOwn(lostReplica) || !_registry.View.Replicas.Any()) return;
        _failure.Report("peers", new NodeStartException(
            $"the data in {_directory.Path} is obsolete, because the cluster was recovered without this node or has "
            + $"replaced it: start this node with an empty data directory, then run kvctl node replace {_options.Id}"));
    });

    /// <summary>
    /// Bootstraps a node that has no cluster map. An initial member knows only the other initial members, and a joining
    /// node knows no other node.
    /// </summary>
    private void Bootstrap()
    {
        var meta = InitialClusterMap.MetaGroup(_options.Founders);
        foreach (var replica in meta.Replicas) _registry.Addresses.Learn(GroupId.Meta, replica.Id, replica.Node);
        var others = _options.Founders.Where(founder => founder.Id != _options.Id).ToList();
        _transport.SetPeers(
            others.ToDictionary(founder => founder.Id, IReadOnlyList<string> (founder) => [founder.PeerAddress]));
        // A node that has, or has had, a replica of the meta group skips the bootstrap handshake. It recovers the map
        // from its log.
        if (_registry.View.Find(GroupId.Meta) is not null || _directory.Removed.HasAny(GroupId.Meta)) return;
        _background.Post(() => _greetings.Begin([.. others.Select(founder => founder.Id)], () => _createMeta(meta)));
    }
}
