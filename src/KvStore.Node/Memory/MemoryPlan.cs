namespace KvStore.Node.Memory;

/// <summary>
/// Derives a node's budgets from its memory limit. The budgets keep ordinary load well below the limit. They are
/// seldom all used at once, and keys with a TTL, leases, connections and garbage have none, so
/// <see cref="MemoryMonitor"/> bounds the whole by measuring it.
/// </summary>
internal sealed record MemoryPlan
{
    /// <summary>The smallest limit at which a node with four groups has room for data.</summary>
    public const int LimitMebibytesMin = 256;

    private const long DefaultRecordBytes = 256L << 20, DefaultGroupBytes = 64L << 20;
    private const long RecordBytesMin = 16L << 20, IndexBytesMin = 16L << 20, GroupBytesMin = 8L << 20;
    /// <summary>The program, its threads, the empty stores and the youngest generation of the heap.</summary>
    private const long ProcessBytes = 160L << 20;
    /// <summary>A watch that catches up, with its cursor but without its events.</summary>
    private const long BytesPerWatch = 16L << 10;

    /// <summary>The plan of a node whose host names no limit. It reduces no setting.</summary>
    public static MemoryPlan Unlimited { get; } = For(1L << 50);

    public required long LimitBytes { get; init; }

    /// <summary>
    /// Whether the limit is a part of a process that an application also uses. The node's own estimate of its memory is
    /// then held to the limit.
    /// </summary>
    public bool IsPartOfProcess { get; init; }

    /// <summary>The recent records of all groups.</summary>
    public required long RecordBytes { get; init; }

    /// <summary>The key indexes of all groups.</summary>
    public long IndexBytes => Math.Max(IndexBytesMin, (LimitBytes - ProcessBytes - RecordBytes) / 2);

    /// <summary>Each of a group's write queue, client sessions, uncommitted entries and unapplied entries.</summary>
    public long GroupBytes => Math.Clamp(LimitBytes / 64, GroupBytesMin, DefaultGroupBytes);

    /// <summary>The large etcd responses that are being built or sent. Sending one takes as much again.</summary>
    public long ResponseBytes => LimitBytes / 8;

    /// <summary>The calls that may begin and be unfinished while the node is <see cref="MemoryLevel.Full"/>.</summary>
    public int CallsWhenFull => (int)Math.Clamp(LimitBytes >> 27, 4, 1024);

    /// <param name="limitBytes">The memory of the container, the machine or the setting.</param>
    /// <param name="recordBytes">The configured record memory. It gets at most half of the limit.</param>
    public static MemoryPlan For(long limitBytes, long recordBytes = DefaultRecordBytes) => new()
    {
        LimitBytes = limitBytes,
        RecordBytes = Math.Max(RecordBytesMin,
            Math.Min(Reduce(recordBytes, DefaultRecordBytes, limitBytes / 8), limitBytes / 2)),
    };

    /// <summary>Returns the options with this plan, and with their budgets reduced to it.</summary>
    public NodeOptions Fit(NodeOptions options) => options with
    {
        Memory = this,
        QueueBytesMax = Reduce(options.QueueBytesMax, DefaultGroupBytes, GroupBytes),
        SessionBytesMax = Reduce(options.SessionBytesMax, DefaultGroupBytes, GroupBytes),
        WatchQueueBytesMax = Math.Min(options.WatchQueueBytesMax, LimitBytes / 16),
        WatchesMax = (int)Math.Min(options.WatchesMax, LimitBytes / BytesPerWatch),
    };

    /// <summary>A setting that the operator has raised above its default is not reduced.</summary>
    private static long Reduce(long configured, long byDefault, long share) =>
        configured > byDefault ? configured : Math.Min(configured, share);
}
