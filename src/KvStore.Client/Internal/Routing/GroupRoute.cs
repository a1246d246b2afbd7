namespace KvStore.Client.Internal.Routing;

/// <summary>
/// The nodes that host a group's replicas, and the group's last known leader. An instance lives as long as the client.
/// Thread-safe.
/// </summary>
internal sealed class GroupRoute(ulong groupId)
{
    private readonly Lock _gate = new();
    private ulong _leader;
    private ulong _term;
    private ulong[] _replicas = [];
    private ulong[] _learners = [];

    public ulong GroupId => groupId;

    /// <summary>The node id of the last known leader, or 0 if it is unknown.</summary>
    public ulong Leader => Volatile.Read(ref _leader);

    public ulong Term
    {
        get
        {
            lock (_gate) return _term;
        }
    }

    /// <summary>Nodes with a voting replica.</summary>
    public ReadOnlySpan<ulong> Replicas => Volatile.Read(ref _replicas);

    /// <summary>Nodes with a replica that does not vote.</summary>
    public ReadOnlySpan<ulong> Learners => Volatile.Read(ref _learners);

    public bool HasSeveralReplicas => Replicas.Length > 1 || (Replicas.Length == 1 && !Learners.IsEmpty);

    public void Locate(ulong[] voters, ulong[] learners)
    {
        Volatile.Write(ref _replicas, voters);
        Volatile.Write(ref _learners, learners);
    }

    /// <summary>
    /// Records the leader that a cluster map names. A map with an older Raft term is ignored. A map with the same term
    /// is ignored if a leader is already known, because the client may have learned that leader from a more recent
    /// redirect. A map with term 0 (unknown) is accepted, because a wrong leader costs only one redirect.
    /// </summary>
    /// <returns>Whether the known leader has changed.</returns>
    public bool Learn(ulong leader, ulong term)
    {
        if (leader == 0) return false;
        lock (_gate)
        {
            if (term != 0 && (term < _term || (term == _term && _leader != 0))) return false;
            var changes = leader != _leader;
            _term = Math.Max(_term, term);
            Volatile.Write(ref _leader, leader);
            return changes;
        }
    }

    /// <summary>Records that a node is not the leader. The hint is the leader that the node has named, or 0.</summary>
    public void Deny(ulong node, ulong hint)
    {
        lock (_gate)
        {
            if (_leader == node || _leader == 0) Volatile.Write(ref _leader, hint == node ? 0 : hint);
        }
    }
}
