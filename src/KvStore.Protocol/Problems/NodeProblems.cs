using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Finds the problems that a node states about itself. The thresholds are those of the alerts.</summary>
internal static class NodeProblems
{
    /// <summary>The values of <see cref="V1.MemoryStatus.Level"/>.</summary>
    private const uint MemoryTight = 1, MemoryNearlyFull = 2;

    private static readonly TimeSpan CertificateWarning = TimeSpan.FromDays(14);

    public static IEnumerable<Problem> Find(NodeReport node) =>
        ((Problem?[])[Disk(node), Memory(node), .. Replicas(node), Corruption(node), Clock(node), Certificate(node)])
        .Concat(Warnings(node)).OfType<Problem>().Select(problem => problem with { Nodes = [node.Id] });

    private static Problem? Disk(NodeReport node)
    {
        if (node.Max("disk_free_bytes") is not { } free || node.Max("disk_reserve_bytes") is not { } reserve
            || free >= 2 * reserve)
            return null;
        var isFull = free <= reserve;
        return new(isFull ? ProblemKind.DiskFull : ProblemKind.DiskNearlyFull,
            $"The disk of node {node.Id} is {(isFull ? "full" : "nearly full")}.")
        {
            IsCritical = true,
            Evidence = $"It has {Size(free)} free, and `DiskReserveMebibytes` is {Size(reserve)}.",
            Effect = isFull ? "Its groups refuse writes." : "Its groups will refuse writes below the reserve.",
            Remedy = "Free space, enlarge the volume, or delete the data of the largest prefixes.",
            Command = "kvctl top --once",
        };
    }

    private static Problem? Memory(NodeReport node)
    {
        if (node.Status!.Memory is not { Level: >= MemoryTight } memory) return null;
        var isFull = memory.Level >= MemoryNearlyFull;
        var largest = memory.BytesByUse.OrderByDescending(use => use.Value).Take(1)
            .Select(use => $" The largest use is {use.Key}, with {Size(use.Value)}.");
        return new(isFull ? ProblemKind.MemoryFull : ProblemKind.MemoryTight,
            isFull ? $"The memory of node {node.Id} is full." : $"Node {node.Id} is short of memory.")
        {
            IsCritical = isFull,
            Evidence = $"It uses {Size(memory.UsedBytes)} of {Size(memory.LimitBytes)}.{string.Concat(largest)}",
            Effect = isFull ? "Its groups refuse writes." : "Its groups compact their history early.",
            Remedy = "Raise its memory limit, stop other programs that share the memory, add nodes or delete data.",
            Command = "kvctl top --once",
        };
    }

    private static IEnumerable<Problem> Replicas(NodeReport node) =>
        from replica in node.Status!.Replicas
        where replica.StoppedReason != "" && !replica.Removed
        select new Problem(ProblemKind.ReplicaStopped,
            $"The replica of group {replica.GroupId} on node {node.Id} has stopped.")
        {
            Evidence = $"The node reports: {replica.StoppedReason.TrimEnd('.')}.",
            Effect = "The group has one replica less until the cluster has rebuilt it.",
            Remedy = "Check the node's disk.", Command = "kvctl replica verify",
        };

    private static Problem? Corruption(NodeReport node) =>
        node.Max("scrub_unrepaired") is not (> 0 and var count) ? null
        : new(ProblemKind.Corruption, $"Node {node.Id} has corrupt files.")
        {
            Evidence = $"The number of unrepaired files is {Number(count)}.",
            Effect = "The node cannot read or copy the affected records.",
            Remedy = "List the files with their remedies, and check the disk. If the problem remains, "
                + "`kvctl replica lost-keys` lists the keys that no replica has intact.",
            Command = "kvctl replica verify",
        };

    private static Problem? Clock(NodeReport node) => node.Max("clock_wrong") is not > 0 ? null
        : new(ProblemKind.ClockDrift, $"Node {node.Id} has detected clock drift.")
        {
            Evidence = "Its clock or that of a peer has paused, or has drifted by more than `ClockDriftMaxFraction`.",
            Effect = "TTLs and leases may be imprecise, and the node ignores `LeaseReads`.",
            Remedy = "Its log names the peer. Repair the wrong clock, and then restart the node.",
            Command = "kvctl debug bundle incident.tar.gz",
        };

    private static Problem? Certificate(NodeReport node) =>
        node.CertificateSeconds is not { } left || left >= CertificateWarning.TotalSeconds ? null
        : new(ProblemKind.CertificateExpiring,
            $"The certificate of node {node.Id} {(left > 0 ? "expires soon" : "has expired")}.")
        {
            IsCritical = left <= 0,
            Evidence = "The certificate or its CA "
                + (left > 0 ? $"expires in {Seconds(left)}." : $"expired {Seconds(-left)} ago."),
            Effect = "Without a valid certificate, neither clients nor nodes can connect to the node.",
            Remedy = "Renew the certificate, or rotate the CA. No restart is needed.",
            Command = $"kvctl cert renew node-{node.Id}",
        };

    private static IEnumerable<Problem> Warnings(NodeReport node) =>
        from warning in node.Status!.Warnings
        select new Problem(ProblemKind.RuntimeWarning, $"Node {node.Id} warns about its runtime.")
        {
            Evidence = $"The node reports: {warning.TrimEnd('.')}.", Effect = "The node stays ready.",
            Remedy = "Compare its release and runtime with those of the other nodes.", Command = "kvctl cluster status",
        };
}
