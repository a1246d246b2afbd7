using KvStore.Raft;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Keeps an <c>ObservedReplica</c>, with a copy of the log, for every replica. Each event is passed to the checks
/// before the copy is updated.
/// </summary>
internal sealed class ReplicaBook(IReadOnlyList<ReplicaCheck> checks)
{
    private readonly ReplicaCheck[] _checks = [.. checks];
    private readonly SortedDictionary<GroupId, ObservedGroup> _groups = [];
    /// <summary>
    /// The replicas by group and id. This dictionary is used for one lookup per message and is never enumerated, so its
    /// order does not affect determinism.
    /// </summary>
    private readonly Dictionary<(GroupId, ReplicaId), ObservedReplica> _replicas = [];

    /// <summary>The number of times that any replica has become the leader of its group.</summary>
    public long Leaderships { get; private set; }

    /// <summary>
    /// The number of committed membership changes. A change through a joint configuration counts once.
    /// </summary>
    public long Changes { get; private set; }

    public ObservedGroup GroupOf(GroupId id)
    {
        if (!_groups.TryGetValue(id, out var group)) _groups.Add(id, group = new ObservedGroup(id));
        return group;
    }

    public ObservedReplica? Find(GroupId group, ReplicaId replica) => _replicas.GetValueOrDefault((group, replica));

    public ObservedReplica Add(GroupId id, ReplicaId replica, NodeId node, Func<TimeSpan> leaseLeft)
    {
        var group = GroupOf(id);
        var added = new ObservedReplica(group, replica, node, leaseLeft);
        group.Replicas.Add(replica, added);
        _replicas.Add((id, replica), added);
        return added;
    }

    public void Started(ObservedReplica replica, RaftInitialState start)
    {
        (replica.IsLeader, replica.Commit) = (false, LogIndex.None);
        foreach (var check in _checks) check.Started(replica, start);
        var acknowledged = replica.Acknowledged;
        replica.Reset(start.SnapshotIndex, start.SnapshotTerm);
        foreach (var entry in start.Entries) replica.Append(entry);
        replica.Acknowledged = LogIndex.Min(acknowledged, replica.Last);
    }

    public void Logged(ObservedReplica replica, IReadOnlyList<Entry> entries)
    {
        foreach (var check in _checks) check.Logging(replica, entries);
        foreach (var entry in entries) replica.Append(entry);
    }

    /// <summary>Records the state that the replica currently publishes.</summary>
    public void RecordState(ObservedReplica replica, Term term, bool isLeader, LogIndex commit)
    {
        var isNew = isLeader && (!replica.IsLeader || term != replica.Term);
        (replica.Term, replica.IsLeader) = (term, isLeader);
        if (isNew)
        {
            Leaderships++;
            foreach (var check in _checks) check.BecameLeader(replica, term);
        }
        if (commit == replica.Commit) return;
        foreach (var check in _checks) check.Committed(replica, commit);
        replica.Commit = commit;
    }

    public void Applied(ObservedReplica replica, Entry entry, ulong hash)
    {
        Applied(replica, entry.Index, hash);
        if (entry.Kind != EntryKind.ConfigurationChange || entry.Index <= replica.Group.LastChange) return;
        replica.Group.LastChange = entry.Index;
        if (!Configuration.Decode(entry.Payload.Span).IsJoint) Changes++;
    }

    public void Applied(ObservedReplica replica, LogIndex index, ulong hash)
    {
        foreach (var check in _checks) check.Applied(replica, index, hash);
        replica.Applied = index;
    }

    public void Sent(ObservedReplica replica, in SentMessage message)
    {
        foreach (var check in _checks) check.Sent(replica, message);
    }
}
