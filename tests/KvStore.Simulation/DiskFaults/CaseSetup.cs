using KvStore.Node;
using KvStore.Simulation.FaultyDisks;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine.Caching;
using KvStore.Storage.Engine.Faster;

namespace KvStore.Simulation.DiskFaults;

/// <summary>
/// The settings of one case. The stores are so small that a few hundred records fill many files. Many cases use only
/// some kinds of fault, file or write, because a fault that the node detects at once hides a subtle one beside it.
/// </summary>
internal sealed record CaseSetup
{
    /// <summary>Only cases that just flip bits have more faults at once.</summary>
    public const int OtherFaultsAtOnceMax = 8;

    private const int FocusWeight = 1000;

    private static readonly string?[] Focuses =
    [
        null, null, null, FileKinds.PlainLog, FileKinds.PlainLog, FileKinds.PlainLog, FileKinds.PlainLog,
        FileKinds.CompressedLog, FileKinds.WalSegment, FileKinds.WalSegment, FileKinds.WalSegment, FileKinds.Votes,
        FileKinds.StoredIndex, FileKinds.IndexPages,
    ];

    public CaseSetup(Random random)
    {
        Nodes = random.Next(12) == 0 ? 1 : 3;
        Focus = Nodes == 1 && random.Next(2) == 0 ? FileKinds.WalSegment : Focuses[random.Next(Focuses.Length)];
        OnlyFault = random.Next(10) switch
        {
            < 4 => null,
            < 6 => DiskFaultKind.FlippedBit,
            _ => (DiskFaultKind)random.Next(Enum.GetValues<DiskFaultKind>().Length),
        };
        FaultsAtOnceMax =
            1 << random.Next(OnlyFault == DiskFaultKind.FlippedBit ? 8 : int.Log2(OtherFaultsAtOnceMax) + 1);
        Age = random.Next(3) == 0 ? FileAge.Recent : FileAge.Any;

        IsEncrypted = random.Next(4) == 0;
        Compresses = random.Next(4) == 0 || Focus == FileKinds.CompressedLog;
        PagesIndex = random.Next(5) == 0 || Focus == FileKinds.IndexPages;
        CachesRecords = random.Next(4) == 0;
        PageBytes = 8192 << random.Next(2);
        FilePages = 2 << random.Next(2);
        WalSegmentBytes = random.Next(8) == 0 ? 1 << 20 : 32 << 10 << random.Next(3);
        CheckpointLogBytes = 16 << 10 << random.Next(5);
        HistorySeconds = random.Next(2) == 0 ? random.Next(1, 4) : 3600;

        Keyspaces = random.Next(2, 5);
        KeysPerRange = random.Next(16, 64);
        HotKeysPerRange = random.Next(3) == 0 ? KeysPerRange : random.Next(4, KeysPerRange * 3 / 4);
        ValueBytes = 8 << random.Next(5);
        WritesInTurns = random.Next(2) == 0;
        DeletePercent = random.Next(3) == 0 ? random.Next(1, 20) : 0;
        CrashesWithIdleGroups = Nodes > 1 && Focus is null && random.Next(2) == 0;
    }

    /// <summary>The values that <see cref="Focus"/> can have, besides null.</summary>
    public static IEnumerable<string> FileFocuses => Focuses.OfType<string>().Distinct();

    public int Nodes { get; }
    /// <summary>The kind of file that gets nearly all faults, or null.</summary>
    public string? Focus { get; }
    public DiskFaultKind? OnlyFault { get; }
    public int FaultsAtOnceMax { get; }
    public FileAge Age { get; }
    /// <summary>Whether the only faults are in recent batches of the WALs, after all nodes have crashed.</summary>
    public bool CrashesWithIdleGroups { get; }

    public bool IsEncrypted { get; }
    public bool Compresses { get; }
    public bool PagesIndex { get; }
    public bool CachesRecords { get; }
    public int PageBytes { get; }
    public int FilePages { get; }
    public int WalSegmentBytes { get; }
    public int CheckpointLogBytes { get; }
    /// <summary>A short history makes overwritten records garbage, which the nodes then reclaim.</summary>
    public int HistorySeconds { get; }

    public int Keyspaces { get; }
    public int KeysPerRange { get; }
    /// <summary>Only so many keys are overwritten, so the records of the others must be read from disk.</summary>
    public int HotKeysPerRange { get; }
    public int ValueBytes { get; }
    /// <summary>Whether the ranges are written in turns, which gives neighbouring records similar ids.</summary>
    public bool WritesInTurns { get; }
    public int DeletePercent { get; }

    public bool FlipsBitsInBackups =>
        WritesInTurns && this is { OnlyFault: DiskFaultKind.FlippedBit, Focus: FileKinds.PlainLog, Age: FileAge.Any };

    public int WeightOf(string fileKind) =>
        FileKinds.RoleOf(fileKind) == FileRole.Exempt ? 0 : fileKind == Focus ? FocusWeight : 1;

    public NodeOptions Configure(NodeOptions options) => options with
    {
        ReplicasPerGroup = Nodes,
        WalSegmentBytes = WalSegmentBytes,
        WalTargetBytes = 16L * Math.Max(WalSegmentBytes, 128 << 10),
        CheckpointLogBytes = CheckpointLogBytes,
        FollowerLagBytesMax = CheckpointLogBytes,
        HistoryKept = TimeSpan.FromSeconds(HistorySeconds),
        CompressesLogFiles = Compresses,
        Scrub = new ScrubOptions(Interval: TimeSpan.Zero, BytesPerSecondMax: 32 << 20),
    };

    public FasterOptions NewStoreOptions() => new()
    {
        PageBytes = PageBytes,
        SegmentBytes = FilePages * PageBytes,
        MemoryBytes = 2 * PageBytes,
        HashBuckets = 256,
        ReserveBytes = 1,
        Index = PagesIndex ? TinyIndexBudget.Create() : null,
        Cache = CachesRecords ? new RecordCache(capacityBytes: 16 << 10) : null,
        CheckpointTimeout = CaseRunner.HangAfter,
        Rest = static () => { },
    };
}

/// <summary>Selects the files that get faults, among those of one kind in one directory.</summary>
internal enum FileAge { Any, Recent }
