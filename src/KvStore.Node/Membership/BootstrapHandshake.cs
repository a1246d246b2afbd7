using KvStore.Node.Peer;
using KvStore.Node.Startup;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Membership;

/// <summary>
/// Prevents an initial member that has lost its data from voting again. A member with an empty data directory sends a
/// greeting to every other initial member, and may vote only after all have answered.
/// </summary>
/// <remarks>
/// A member does not answer if it has seen this node with a different data directory (incarnation). In that case this
/// node has run before and has lost its votes, so it must not vote under its old replica ids. If the cluster has
/// admitted the node as a replacement, the answer says so.
/// </remarks>
internal sealed class BootstrapHandshake
{
    /// <summary>The values of a frame's greeting field.</summary>
    private const uint Greeting = 1, Answer = 2;

    private readonly ITransport _transport;
    private readonly BackgroundWorker _background;
    private readonly PeerIdentities _peers;
    private readonly Action<ReplicaId> _placed;
    private readonly TimeSpan _interval;
    /// <summary>The members that have not answered yet. Only the background worker uses it.</summary>
    private readonly SortedSet<NodeId> _silent = [];
    private Action? _found;
    private volatile string? _awaited;
    private uint _lowestVersion = ClusterVersions.Newest;
    private volatile bool _allAnswered;

    /// <param name="options">The node's settings.</param>
    /// <param name="transport">Reaches the other initial members.</param>
    /// <param name="background">Runs the timer and the callbacks.</param>
    /// <param name="peers">The incarnations that this node knows.</param>
    /// <param name="placed">Called with the highest lost replica id if this node has replaced a lost node.</param>
    public BootstrapHandshake(NodeOptions options, ITransport transport, BackgroundWorker background,
        PeerIdentities peers, Action<ReplicaId> placed)
    {
        (_transport, _background, _interval) = (transport, background, options.HeartbeatInterval / 5);
        (_peers, _placed) = (peers, placed);
        background.AddTimer(Greet);
    }

    /// <summary>Describes the members that the node is waiting for; null if there are none.</summary>
    public string? Awaited => _awaited;

    /// <summary>
    /// The newest cluster version that all initial members support; null unless all have answered since the start.
    /// </summary>
    public uint? CommonVersion => _allAnswered ? _lowestVersion : null;

    /// <param name="others">The other initial members.</param>
    /// <param name="found">Called on the background worker when all have answered.</param>
    public void Begin(IReadOnlyCollection<NodeId> others, Action found)
    {
        _silent.UnionWith(others);
        _found = found;
        FinishIfAllAnswered();
    }

    /// <summary>Stops greeting. Call it on the background worker.</summary>
    public void End()
    {
        _silent.Clear();
        (_found, _awaited) = (null, null);
    }

    /// <summary>Called on a transport thread.</summary>
    public void Received(NodeId from, PeerFrame frame)
    {
        if (frame.Greeting == Greeting)
            _transport.Send(from, new PeerFrame
            {
                Greeting = Answer, LostReplicaId = _peers.LostReplicaOf(from).Value,
                ClusterVersion = ClusterVersions.Newest,
            });
        if (frame.Greeting != Answer || _awaited is null) return;
        var lost = new ReplicaId(frame.LostReplicaId);
        if (lost > ReplicaId.None) _placed(lost);
        else _background.Post(() =>
        {
            _lowestVersion = Math.Min(frame.ClusterVersion, _lowestVersion);
            if (_silent.Remove(from)) FinishIfAllAnswered();
        });
    }

    private void FinishIfAllAnswered()
    {
        if (_silent.Count > 0)
        {
            _awaited =
                $"waiting for the initial members {string.Join(", ", _silent)}, which must acknowledge this node "
                + "before it can vote";
            return;
        }
        _allAnswered = true;
        var found = _found;
        End();
        found?.Invoke();
    }

    private MonotonicTime? Greet(MonotonicTime now)
    {
        if (_silent.Count == 0) return null;
        foreach (var founder in _silent) _transport.Send(founder, new PeerFrame { Greeting = Greeting });
        return now + _interval;
    }
}
