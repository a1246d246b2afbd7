namespace KvStore.Raft;

/// <summary>
/// Provides the durable log entries that the Raft core no longer keeps in memory. The host must not remove entries
/// without telling the core through <see cref="RaftNode.Compact"/>.
/// </summary>
public interface ILogSource
{
    /// <summary>
    /// Returns the entries in [from, to) in order, limited to <paramref name="bytesMax"/> bytes. At least one entry is
    /// always returned.
    /// </summary>
    IReadOnlyList<Entry> Read(LogIndex from, LogIndex to, long bytesMax);
}
