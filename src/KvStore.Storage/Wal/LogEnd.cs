using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// The last entry of a group's log, or its compaction point if the log is empty. The term is None if the log was
/// removed or its end is unknown.
/// </summary>
internal readonly record struct LogEnd(GroupId Group, LogIndex Index, Term Term)
{
    public bool IsKnown => Term != Term.None && Index < GroupLogIndex.Lost;
}
