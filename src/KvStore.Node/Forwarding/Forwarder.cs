using System.Collections.Concurrent;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Forwarding;

/// <summary>
/// Carries the calls of clients to other nodes in batched peer frames (docs/internals/formats/peer.md). It treats
/// requests and responses as opaque bytes. Calls do not pass through its worker, which only checks the pending ones
/// periodically. Thread-safe.
/// </summary>
internal sealed class Forwarder(ReplicaRegistry replicas, RoundTrips roundTrips, LinkTable paths,
    NodeServices services, NodeFailure failure) : NodeWorker("forwarding", failure)
{
    /// <summary>A large batch is divided into several work items, so that it can use several threads.</summary>
    public const int CallsPerWorkItem = 32;

    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// From this round-trip time on, frames are not used. They would save no noticeable time, and a large response
    /// would take a second round trip.
    /// </summary>
    private static readonly TimeSpan DistanceMax = TimeSpan.FromMilliseconds(10);

    /// <summary>The id of this process. It has its own generator, so that it changes no other draw of a seed.</summary>
    private readonly ulong _process = new SeededRandom(~services.Seed).Next() | 1;
    private readonly ConcurrentDictionary<NodeId, ForwardingLink> _links = [];
    private volatile IForwardingHost? _host;
    private volatile bool _isStopping;
    private MonotonicTime _nextCheck;

    /// <summary>Set to 1 while the worker is certain to run again, so that a new call need not wake it.</summary>
    private int _isChecking;

    /// <summary>Null before <see cref="Start"/>.</summary>
    public IForwardingHost? Host => _host;

    /// <summary>Without a host, the node neither sends nor accepts calls in frames.</summary>
    public void Start(IForwardingHost host)
    {
        StartOn(services.Workers);
        _host = host;
    }

    /// <summary>Returns whether calls to the peer can use frames now, and greets the peer if necessary.</summary>
    public bool TryReach(NodeId peer)
    {
        if (_host is null || replicas.View.Map is null
            || (roundTrips.Distance >= DistanceMax && IsDistant(peer)) || roundTrips.Unresponsive.Contains(peer))
            return false;
        var link = LinkTo(peer);
        if (link.Outgoing.IsWelcome) return true;
        link.Greet(services.Time.Now);
        return false;
    }

    /// <summary>
    /// Sends a call after <see cref="TryReach"/> has succeeded. Returns null if nothing was sent, so that the caller
    /// must send the call in another way.
    /// </summary>
    /// <param name="isLost">The result of <see cref="DetectLossOf"/>.</param>
    public PendingCall? TryForward(NodeId peer, ForwardedCall call, Func<bool> isLost)
    {
        MonotonicTime? deadline =
            call.TimeoutMs == 0 ? null : services.Time.Now + TimeSpan.FromMilliseconds(call.TimeoutMs);
        var pending = LinkTo(peer).Outgoing.TryAdd(call, deadline, isLost);
        KeepChecking();
        return pending;
    }

    /// <summary>
    /// Returns a test of whether the peer is unresponsive, its path has failed, or it has been replaced as a group's
    /// leader.
    /// </summary>
    public Func<bool> DetectLossOf(NodeId peer, GroupId? asLeaderOf)
    {
        var (leaderBefore, relay) = (KnownLeader(asLeaderOf), paths.RelayOf(peer));
        return () => roundTrips.Unresponsive.Contains(peer) || paths.HasFailed(peer, relay)
            || (KnownLeader(asLeaderOf) is var leader && leader != NodeId.None && leader != peer
                && leader != leaderBefore);
    }

    public void Received(NodeId from, ForwardingBatch batch, PeerConnection connection)
    {
        if (_host is null || (_isStopping && !_links.ContainsKey(from))) return;
        LinkTo(from).Receive(batch, connection, services.Time.Now);
        if (batch.Calls.Count > 0) KeepChecking();
    }

    /// <summary>Called by the transport when frames sent to the peer may have been lost.</summary>
    public void Unreachable(NodeId peer) => _links.GetValueOrDefault(peer)?.Break();

    /// <summary>Makes the peers stop sending calls, so that none is lost when the connections close.</summary>
    public void RefuseNewCalls()
    {
        _isStopping = true;
        foreach (var link in Links()) link.SayGoodbye();
    }

    protected override MonotonicTime? RunIteration()
    {
        var now = services.Time.Now;
        if (now < _nextCheck) return _nextCheck;
        _nextCheck = now + CheckInterval;
        Interlocked.Exchange(ref _isChecking, 0);
        var hasCalls = false;
        foreach (var link in Links()) hasCalls |= link.Check(now);
        if (!hasCalls) return null;
        Volatile.Write(ref _isChecking, 1);
        return _nextCheck;
    }

    protected override void Abandon(NodeError error)
    {
        Interlocked.Exchange(ref _isChecking, 0);
        foreach (var link in Links()) link.Break();
    }

    private void KeepChecking()
    {
        if (Volatile.Read(ref _isChecking) == 0 && Interlocked.Exchange(ref _isChecking, 1) == 0) Wake();
    }

    private bool IsDistant(NodeId peer) => roundTrips.Peers.Any(each => each.Node == peer && each.Least >= DistanceMax);

    private NodeId KnownLeader(GroupId? group) =>
        group is { } known ? replicas.View.Find(known)?.View.Leader ?? NodeId.None : NodeId.None;

    private ForwardingLink LinkTo(NodeId peer) =>
        _links.GetOrAdd(peer, static (node, forwarder) => forwarder.NewLink(node), this);

    private ForwardingLink NewLink(NodeId peer) => new(peer, _process, services.Transport, _host!);

    private IEnumerable<ForwardingLink> Links() =>
        _links.ToArray().OrderBy(link => link.Key.Value).Select(link => link.Value);
}
