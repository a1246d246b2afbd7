using KvStore.Raft;

namespace KvStore.Node.Measures;

/// <summary>The times at which one log entry reached each stage, measured with the leader's clock.</summary>
/// <param name="Appended">When the writes left the group's queue and were appended as one entry.</param>
/// <param name="Logged">When the entry was durable on this node. It equals <paramref name="Committed"/> if other nodes
/// were faster.</param>
/// <param name="Committed">When a quorum had stored the entry.</param>
/// <param name="Applied">When the entry was applied.</param>
internal readonly record struct WriteTimes(MonotonicTime Appended, MonotonicTime Logged, MonotonicTime Committed,
    MonotonicTime Applied);
