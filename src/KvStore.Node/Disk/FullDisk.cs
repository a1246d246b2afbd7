using KvStore.Raft;

namespace KvStore.Node.Disk;

/// <summary>
/// What a replica takes from its leader while the log must not grow: the disk is nearly full, or the log is at its
/// target.
/// </summary>
internal static class FullDisk
{
    /// <summary>What callers are told meanwhile.</summary>
    public static NodeError Error(NodeId node) =>
        new(NodeErrorCode.ResourceExhausted,
            $"the disk of node {node} is nearly full: writes are refused until space is freed, but reads are still "
            + "served")
        {
            RetryAfter = TimeSpan.FromSeconds(1),
        };

    /// <summary>
    /// The message without the entries that need room, which are sent again. The first entry of a leader's term stays,
    /// and what is here already: without them nothing is known to be committed after a restart, not even the cluster
    /// map, and reads would not go on.
    /// </summary>
    /// <returns>Null: nothing is left that the replica does not know.</returns>
    public static RaftMessage? Reduce(RaftMessage message, RaftNode raft)
    {
        var taken = 0;
        while (taken < message.Entries.Count && NeedsNoRoom(message.Entries[taken])) taken++;
        if (taken == message.Entries.Count) return message;
        // The leader answers an answer that brings it nothing with the same entries at once.
        if (taken == 0 && LogIndex.Min(message.Commit, message.Index) <= raft.Commit) return null;
        return new RaftMessage
        {
            Kind = message.Kind,
            From = message.From,
            To = message.To,
            Term = message.Term,
            Index = message.Index,
            LogTerm = message.LogTerm,
            Commit = message.Commit,
            Entries = [.. message.Entries.Take(taken)],
        };

        bool NeedsNoRoom(Entry entry) =>
            entry.Kind == EntryKind.TermStart || entry.Index <= raft.Commit || raft.TermAt(entry.Index) == entry.Term;
    }
}
