using KvStore.Raft;

namespace KvStore.Simulation.Checks;

/// <summary>
/// The checks' record of one replica across restarts, with a copy of its log that is built from its WAL writes.
/// </summary>
internal sealed class ObservedReplica(ObservedGroup group, ReplicaId id, NodeId node, Func<TimeSpan> leaseLeft)
{
    private readonly List<ulong> _terms = [];

    public ObservedGroup Group => group;
    public ReplicaId Id => id;
    public NodeId Node => node;

    /// <summary>
    /// The remaining time of the replica's leader lease, measured by the replica's clock. Zero if the replica has no
    /// lease or is down.
    /// </summary>
    public TimeSpan LeaseLeft => leaseLeft();

    public Term Term { get; set; }
    public bool IsLeader { get; set; }
    public LogIndex Commit { get; set; }
    public LogIndex Applied { get; set; }

    /// <summary>The highest index that the replica has acknowledged as durable.</summary>
    public LogIndex Acknowledged { get; set; }

    /// <summary>The highest term in which the replica has sent a vote or entries.</summary>
    public Term BoundTo { get; set; }

    /// <summary>The index before the first entry of the log.</summary>
    public LogIndex Base { get; private set; }
    public Term BaseTerm { get; private set; }
    public LogIndex Last => Base + (ulong)_terms.Count;

    /// <summary>Returns the term of an entry, or <c>Term.None</c> if the log does not contain the index.</summary>
    public Term TermAt(LogIndex index)
    {
        if (index == Base) return BaseTerm;
        return index > Base && index <= Last ? new Term(_terms[(int)(index - Base) - 1]) : Term.None;
    }

    public void Append(Entry entry)
    {
        if (entry.Index <= Last) _terms.RemoveRange((int)(entry.Index - Base) - 1, (int)(Last - entry.Index) + 1);
        _terms.Add(entry.Term.Value);
        Acknowledged = LogIndex.Min(Acknowledged, Last.Previous);
    }

    public void Reset(LogIndex index, Term term)
    {
        _terms.Clear();
        (Base, BaseTerm) = (index, term);
        Acknowledged = LogIndex.Min(Acknowledged, index);
    }

    public override string ToString() => $"replica {id} of group {group.Id} on node {node}";
}
