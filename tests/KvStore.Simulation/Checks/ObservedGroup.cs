using KvStore.Raft;

namespace KvStore.Simulation.Checks;

/// <summary>The checks' record of one group: every committed entry, and when it was committed.</summary>
internal sealed class ObservedGroup(GroupId id)
{
    private readonly List<(ulong Term, ulong SeenIn)> _committed = [];

    public GroupId Id => id;
    public SortedDictionary<ReplicaId, ObservedReplica> Replicas { get; } = [];
    public LogIndex Committed => new((ulong)_committed.Count);

    /// <summary>The index of the newest applied membership change.</summary>
    public LogIndex LastChange { get; set; }

    /// <summary>The term of the entry that was committed at an index.</summary>
    public Term CommittedTermAt(LogIndex index) => new(_committed[(int)index.Value - 1].Term);

    /// <summary>
    /// Returns the current term of the replica that first saw the entry committed, as of that moment. The entry was
    /// committed in that term or an earlier term.
    /// </summary>
    public Term CommittedIn(LogIndex index) => new(_committed[(int)index.Value - 1].SeenIn);

    public void Commit(Term term, Term seenIn) => _committed.Add((term.Value, seenIn.Value));
}
