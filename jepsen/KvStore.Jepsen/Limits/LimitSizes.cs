using System.Globalization;

namespace KvStore.Jepsen.Limits;

/// <summary>The limits that depend on the nodes' settings. All other limits always have their real size.</summary>
internal sealed record LimitSizes(int MemoryMebibytes, int ValueBytes, int LeaseMebibytes, int Watches, int Revisions)
{
    private const int ShortMemoryMebibytes = 512;

    /// <summary>
    /// The sizes for a full run: the default limits, the largest allowed value size, and the smallest memory limit at
    /// which a node reduces none of its budgets.
    /// </summary>
    public static LimitSizes Full { get; } = new(4096, 10 << 20, 256, 100_000, 1_000_000);

    /// <summary>
    /// The reduced sizes for a short run. The maximum size of a message between nodes (a frame) is not reduced. The
    /// test still exceeds it, because even at these sizes a group's locks and sessions do not fit into one frame.
    /// </summary>
    public static LimitSizes Small { get; } = new(1024, 1536 << 10, 8, 22_000, 1000);

    /// <summary>Whether these are the sizes of a full run, with or without enough memory.</summary>
    public bool IsFull => Revisions == Full.Revisions;

    /// <summary>Whether the memory may run out before a limit is reached.</summary>
    public bool IsShortOfMemory => MemoryMebibytes <= ShortMemoryMebibytes;

    /// <summary>The size limit that applies to a group's sessions and, separately, to its queued writes.</summary>
    public int GroupMebibytes => MemoryMebibytes / 64;

    public LimitSizes WithShortMemory() =>
        this with { MemoryMebibytes = ShortMemoryMebibytes, Watches = Math.Min(Watches, ShortMemoryMebibytes * 64) };

    public Dictionary<string, string> ToEnvironment() => new Dictionary<string, int>
    {
        ["MemoryMebibytesMax"] = MemoryMebibytes, ["ValueBytesMax"] = ValueBytes,
        ["LeaseMebibytesMax"] = LeaseMebibytes, ["WatchesMax"] = Watches, ["HistoryRevisionsKept"] = Revisions,
        ["DataGroups"] = 2, ["CheckpointLogMebibytes"] = 64, ["WalTargetMebibytes"] = 1536,
        ["SessionTimeToLiveSeconds"] = 36_000,
        // Use long election timeouts, so that CPU contention between the three nodes and their clients causes no
        // elections.
        ["ElectionTimeoutMinMilliseconds"] = 1500, ["ElectionTimeoutMaxMilliseconds"] = 3000,
    }.Select(each => (each.Key, Value: each.Value.ToString(CultureInfo.InvariantCulture)))
        .Append((Key: "ConsoleRemoteKeys", Value: "true"))
        .Append((Key: "ConsoleWrites", Value: "true")).ToDictionary(each => $"KVSTORE_{each.Key}", each => each.Value);
}
