using KvStore.Node.Replicas;
using KvStore.Raft;

namespace KvStore.Node.Transactions;

/// <summary>
/// Runs on a leader's loop, and periodically triggers the resolution of unfinished transactions while the group has
/// prepared transactions or commit records.
/// </summary>
internal sealed class TransactionTasks(GroupReplica replica, Action<GroupReplica> sweep)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(40);

    private MonotonicTime _next;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (now < _next || raft.Role != RaftRole.Leader) return;
        _next = now + Interval;
        if (replica.Machine is { } machine && (machine.Parts.Open is not null || machine.Commits.Count > 0))
            sweep(replica);
    }
}
