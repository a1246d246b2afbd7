using KvStore.Node;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Simulation.Checks;

/// <summary>Observes the replicas of a virtual cluster: what they write to the WAL, apply, publish and send.</summary>
internal sealed class ReplicaWatch
{
    private readonly ReplicaBook _book;
    /// <summary>The replicas of each node, indexed by node id. The list is used only for lookups.</summary>
    private readonly List<List<(ObservedReplica Replica, GroupReplica Live)>> _onNode = [];

    public ReplicaWatch(VirtualCluster cluster, ReplicaBook book)
    {
        _book = book;
        cluster.Observe = node =>
        {
            while (_onNode.Count <= (int)node.Id.Value) _onNode.Add([]);
            _onNode[(int)node.Id.Value].Clear();
            return new NodeObserver(this, node);
        };
        cluster.IterationEnded = (node, _) => AfterIteration(node);
        cluster.Network.Sent = Sent;
    }

    /// <summary>Called for each replica of a node after every iteration of the node's workers.</summary>
    public Action<GroupReplica>? IterationEnded { get; set; }

    public event Action<GroupReplica>? EntryApplied;

    /// <inheritdoc cref="IReplicaObserver.Validated"/>
    public Action<WriteBatch, CommitProtocol>? Validated { get; set; }

    /// <summary>
    /// Records the role and the commit index that each replica of the node publishes. It runs after every iteration of
    /// the node's workers.
    /// </summary>
    private void AfterIteration(VirtualNode node)
    {
        foreach (var (replica, live) in _onNode[(int)node.Id.Value])
        {
            var view = live.View;
            _book.RecordState(replica, view.Term, view.IsLeader, live.Commit);
            IterationEnded?.Invoke(live);
        }
    }

    private void Sent(NodeId from, NodeId to, PeerFrame frame)
    {
        foreach (var message in frame.Messages)
            if (_book.Find(new GroupId(message.GroupId), new ReplicaId(message.From)) is { } replica)
                _book.Sent(replica,
                    new SentMessage((MessageKind)message.Kind, new ReplicaId(message.To), new Term(message.Term),
                        new LogIndex(message.Index), message.Reject));
    }

    private ObservedReplica ReplicaOf(GroupReplica live, VirtualNode node) =>
        _book.Find(live.Group, live.Id) ?? Add(live.Group, live.Id, node);

    private ObservedReplica Add(GroupId group, ReplicaId replica, VirtualNode node) =>
        _book.Add(group, replica, node.Id, () => LeaseLeft(replica, node));

    private TimeSpan LeaseLeft(ReplicaId id, VirtualNode node)
    {
        if (!node.IsUp) return TimeSpan.Zero;
        foreach (var (replica, live) in _onNode[(int)node.Id.Value])
            if (replica.Id == id) return live.LeaseUntil - node.Clock.Now;
        return TimeSpan.Zero;
    }

    private sealed class NodeObserver(ReplicaWatch watch, VirtualNode node) : IReplicaObserver
    {
        public void Started(GroupReplica live, RaftInitialState start)
        {
            var replica = watch.ReplicaOf(live, node);
            watch._onNode[(int)node.Id.Value].Add((replica, live));
            watch._book.Started(replica,
                start.AppliedTerms is { Count: > 0 }
                    ? start with
                    {
                        Entries = [.. start.Log.Read(start.SnapshotIndex.Next, start.Applied.Next, long.MaxValue),
                            .. start.Entries],
                    } : start);
        }

        public void Logged(GroupReplica live, IReadOnlyList<Entry> entries) =>
            watch._book.Logged(watch.ReplicaOf(live, node), entries);
        public void Reset(GroupReplica live, LogIndex index, Term term) =>
            watch.ReplicaOf(live, node).Reset(index, term);

        public void Applied(GroupReplica live, Entry entry, ulong hash)
        {
            watch._book.Applied(watch.ReplicaOf(live, node), entry, hash);
            watch.EntryApplied?.Invoke(live);
        }

        public void Switched(GroupReplica live, LogIndex applied, ulong hash) =>
            watch._book.Applied(watch.ReplicaOf(live, node), applied, hash);

        public void Validated(WriteBatch batch, CommitProtocol protocol) => watch.Validated?.Invoke(batch, protocol);
    }
}
