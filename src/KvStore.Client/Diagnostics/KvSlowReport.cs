using KvStore.Protocol.Surveys;

namespace KvStore.Client.Diagnostics;

/// <summary>The result of <see cref="KvDiagnostics.SlowAsync"/>.</summary>
public sealed class KvSlowReport
{
    internal KvSlowReport(ClusterSlowCallReport survey)
    {
        Calls = [.. survey.Calls.Select(call => new KvSlowCall(call))];
        SlowDisks =
        [
            .. survey.Disks.Select(disk =>
                new KvSlowDisk(disk.Node, disk.Syncs, disk.Longest, disk.End, disk.IsStalled)),
        ];
        HeldLocks =
        [
            .. survey.HeldLocks.Select(held =>
                (new KvLockHolder(held), TimeSpan.FromMicroseconds((double)held.HeldUs))),
        ];
        Nodes = [.. survey.Nodes.Select(each => (each.Node, each.Threshold, (long)each.SlowCalls))];
        Missing = [.. survey.Missing.Select(KvMissingNode.From)];
    }

    /// <summary>
    /// The completed slow calls, oldest first. A node groups calls by their longest stage, and keeps about 4 calls per
    /// second and 64 in total for each stage. It discards them when it restarts.
    /// </summary>
    public IReadOnlyList<KvSlowCall> Calls { get; }

    /// <summary>
    /// The nodes with slow disks, slowest first. A follower's slow disk has not necessarily delayed any call.
    /// </summary>
    public IReadOnlyList<KvSlowDisk> SlowDisks { get; }

    /// <summary>
    /// The key locks that have been held for longer than the threshold and are still held. A lock is listed once per
    /// group.
    /// </summary>
    public IReadOnlyList<(KvLockHolder Holder, TimeSpan Held)> HeldLocks { get; }

    /// <summary>
    /// Each node that answered, with its setting <c>SlowCallHistoryMilliseconds</c> and the number of slow operations
    /// since it started.
    /// </summary>
    public IReadOnlyList<(ulong Node, TimeSpan Threshold, long SlowCalls)> Nodes { get; }

    /// <summary>The nodes that are missing from the report.</summary>
    public IReadOnlyList<KvMissingNode> Missing { get; }
}
