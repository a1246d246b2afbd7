using KvStore.Node.Peer;
using KvStore.Node.Startup;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Membership;

/// <summary>
/// What a founder with an empty directory does before it votes: it greets every other founder until each has answered.
/// One that has met another incarnation of this node answers nothing: then this node was there before and has lost its
/// votes, and must not vote under its old replica ids. When it was given the place of the lost one, the answer says so.
/// </summary>
internal sealed class FounderGreetings
{
    /// <summary>What a frame says: a founder greets, or is greeted back.</summary>
    private const uint Greeting = 1, Answer = 2;

    private readonly ITransport _transport;
    private readonly BackgroundWorker _background;
    private readonly PeerIdentities _peers;
    private readonly Action<ReplicaId> _placed;
    private readonly TimeSpan _interval;
    /// <summary>Of the background worker. They have not answered yet.</summary>
    private readonly SortedSet<NodeId> _silent = [];
    private Action? _found;
    private volatile string? _awaited;
    private uint _lowestVersion = ClusterVersions.Newest;
    private volatile bool _allAnswered;

    /// <param name="options">The node's.</param>
    /// <param name="transport">To the other founders.</param>
    /// <param name="background">Does what takes time.</param>
    /// <param name="peers">Whom this node knows.</param>
    /// <param name="placed">The node has the place of a lost one: its replicas up to this one were lost.</param>
    public FounderGreetings(NodeOptions options, ITransport transport, BackgroundWorker background,
        PeerIdentities peers, Action<ReplicaId> placed)
    {
        (_transport, _background, _interval) = (transport, background, options.HeartbeatInterval / 5);
        (_peers, _placed) = (peers, placed);
        background.AddTimer(Greet);
    }

    /// <summary>Whom the node waits for; null: for nobody.</summary>
    public string? Awaited => _awaited;

    /// <summary>The newest cluster version that all founders know; null unless all answered since the start.</summary>
    public uint? CommonVersion => _allAnswered ? _lowestVersion : null;

    /// <param name="others">The other founders.</param>
    /// <param name="found">On the background worker, when all have answered.</param>
    public void Begin(IReadOnlyCollection<NodeId> others, Action found)
    {
        _silent.UnionWith(others);
        _found = found;
        Look();
    }

    /// <summary>The node has got another place. On the background worker.</summary>
    public void End()
    {
        _silent.Clear();
        (_found, _awaited) = (null, null);
    }

    /// <summary>From the transport.</summary>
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
            _lowestVersion = Math.Clamp(frame.ClusterVersion, ClusterVersions.First, _lowestVersion);
            if (_silent.Remove(from)) Look();
        });
    }

    private void Look()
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
