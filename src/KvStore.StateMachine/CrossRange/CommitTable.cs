using System.Collections.Immutable;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// The outcomes of the transactions that a group coordinates. Only commits are recorded individually. Aborts are
/// summarized by the abort floor: an attempt that has no commit record and whose id is at or below the floor can never
/// commit. The apply thread writes, and any thread may read.
/// </summary>
internal sealed class CommitTable(StateHasher hash)
{
    private volatile ImmutableSortedDictionary<AttemptId, CommitRecord> _records =
        ImmutableSortedDictionary<AttemptId, CommitRecord>.Empty;
    private volatile Protos.Commands.AttemptRecord? _floor;

    /// <summary>An immutable snapshot of the commit records, in order of attempt id.</summary>
    public IEnumerable<CommitRecord> All => _records.Values;

    public int Count => _records.Count;

    /// <summary>
    /// The abort floor: the greatest attempt id that has been reported to a participant as aborted. It never decreases.
    /// </summary>
    public AttemptId Floor => AttemptId.From(_floor);

    public CommitRecord? Find(AttemptId id) => _records.TryGetValue(id, out var record) ? record : null;

    public void Add(CommitRecord record)
    {
        _records = _records.Add(record.Id, record);
        hash.Change(StateChangeKind.CommitRecorded, record.Id.Term, record.Id.Counter, record.Second);
    }

    public bool Forget(AttemptId id)
    {
        if (!_records.ContainsKey(id)) return false;
        _records = _records.Remove(id);
        hash.Change(StateChangeKind.CommitForgotten, id.Term, id.Counter, 0);
        return true;
    }

    public void RaiseFloor(AttemptId id)
    {
        if (id.CompareTo(Floor) <= 0) return;
        _floor = id.ToRecord();
        hash.Change(StateChangeKind.AbortFloorRaised, id.Term, id.Counter, 0);
    }

    public void Capture(GroupState state)
    {
        state.AbortFloor = _floor;
        state.Commits.AddRange(All.Select(record => record.Capture()));
    }

    public void Restore(GroupState state)
    {
        _floor = state.AbortFloor;
        _records = state.Commits.Select(record => new CommitRecord(record))
            .ToImmutableSortedDictionary(record => record.Id, record => record);
    }
}
