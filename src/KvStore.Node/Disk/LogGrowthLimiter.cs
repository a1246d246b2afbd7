using KvStore.Raft;

namespace KvStore.Node.Disk;

/// <summary>
/// Limits what a replica accepts while its log must not grow, because the disk is nearly full or the WAL has reached
/// its target size.
/// </summary>
internal static class LogGrowthLimiter
{
    /// <summary>The error for a proposal that a node's disk has no room for.</summary>
    public static NodeError Error(NodeId node, DiskLevel level) =>
        new(NodeErrorCode.ResourceExhausted, $"the disk of node {node} is nearly full: " + (level == DiskLevel.Full
            ? "too little of its reserve is left, so even deletions are refused; remove other files or enlarge the disk"
            : "writes are refused until space is freed, but reads and deletions are still served"))
        {
            Reason = NodeErrorReason.DiskFull, RetryAfter = TimeSpan.FromSeconds(1),
        };

    /// <summary>
    /// Removes the entries that need disk space from a message; the leader sends them again later. The message keeps
    /// the entries that the replica already has, and the first entry of a leader's term. Without those entries, a
    /// restarted replica could not learn that anything is committed, not even the cluster map, and reads would fail.
    /// </summary>
    /// <returns>The reduced message, or null if it contains nothing new for the replica.</returns>
    public static RaftMessage? Reduce(RaftMessage message, RaftNode raft)
    {
        var taken = 0;
        while (taken < message.Entries.Count && NeedsNoRoom(message.Entries[taken])) taken++;
        if (taken == message.Entries.Count) return message;
        // Drop a message that brings nothing new. Answering it would make the leader resend the same entries
        // immediately.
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
