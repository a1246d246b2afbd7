using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// The state of one group that the WAL recovers at startup. The log starts after CompactedIndex and ends at Last.
/// CompactedIndex and CompactedTerm are 0 if nothing was compacted.
/// </summary>
/// <param name="Terms">The first index of each term, in ascending order. The first term may begin before the
/// log.</param>
/// <param name="ConfigurationChanges">The indexes of the log's configuration changes, in ascending order.</param>
/// <param name="Log">The reader for the entries.</param>
public sealed record WalGroupRecovery(
    GroupId Group,
    HardState HardState,
    LogIndex CompactedIndex,
    Term CompactedTerm,
    LogIndex Last,
    IReadOnlyList<(LogIndex First, Term Term)> Terms,
    IReadOnlyList<LogIndex> ConfigurationChanges,
    ILogSource Log)
{
    /// <summary>Returns the state of a group that has no data in the WAL.</summary>
    public static WalGroupRecovery Empty(GroupId group, ILogSource log) =>
        new(group, default, LogIndex.None, Term.None, LogIndex.None, [], [], log);

    /// <summary>The first entry that can be read. Only a salvaged log can have a gap before it.</summary>
    public LogIndex First { get; init; } = CompactedIndex.Next;

    /// <summary>The term at <see cref="Last"/>, which is known even if the gap includes that entry.</summary>
    public Term LastTerm { get; init; }

    public bool HasGap => First > CompactedIndex.Next;

    /// <summary>Whether the newest entries or the vote may have been lost, so that the replica must not run.</summary>
    public bool IsEndUnknown { get; init; }

    public bool IsUsed => HardState != default || Last > LogIndex.None;

    /// <summary>Returns the term of an entry, or None if it is unknown.</summary>
    public Term TermAt(LogIndex index)
    {
        if (index == CompactedIndex) return CompactedTerm;
        if (index == Last && index < First) return LastTerm;
        return index < First || index > Last ? Term.None : Terms.Last(run => run.First <= index).Term;
    }

    /// <summary>Reads all entries after an index from the disk into memory.</summary>
    public IReadOnlyList<Entry> EntriesAfter(LogIndex index) =>
        index >= Last ? [] : Log.Read(index.Next, Last.Next, long.MaxValue);
}
