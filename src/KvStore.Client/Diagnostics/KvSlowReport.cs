using KvStore.Protocol.Surveys;

namespace KvStore.Client.Diagnostics;

/// <summary>The result of <see cref="KvDiagnostics.SlowAsync"/>.</summary>
public sealed class KvSlowReport
{
    internal KvSlowReport(SlowSurvey survey)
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
    /// The calls that have ended, oldest first. A node keeps about 4 calls per second and 64 in all for each stage that
    /// can be the longest. It forgets them when it restarts.
    /// </summary>
    public IReadOnlyList<KvSlowCall> Calls { get; }

    /// <summary>The nodes with slow disks, the slowest first. A follower's disk need not have delayed a call.</summary>
    public IReadOnlyList<KvSlowDisk> SlowDisks { get; }

    /// <summary>The key locks that are still held after longer than the threshold, once for each group.</summary>
    public IReadOnlyList<(KvLockHolder Holder, TimeSpan Held)> HeldLocks { get; }

    /// <summary>
    /// Each node that answered, with its setting <c>SlowCallHistoryMilliseconds</c> and the number of slow operations
    /// since it started.
    /// </summary>
    public IReadOnlyList<(ulong Node, TimeSpan Threshold, long SlowCalls)> Nodes { get; }

    /// <summary>The nodes that the report lacks.</summary>
    public IReadOnlyList<KvMissingNode> Missing { get; }
}
