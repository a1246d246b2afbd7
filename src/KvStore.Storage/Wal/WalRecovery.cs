using KvStore.Raft;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Wal;

/// <summary>
/// Recovers a WAL. It reads every file, determines the live segments and rebuilds the index. It fails on any sign of
/// lost data.
/// </summary>
internal sealed class WalRecovery(IFileSystem fileSystem, WalOptions options, ulong walId, ILogger logger)
{
    private readonly List<SegmentFile> _files = [];
    private readonly List<SegmentScan> _scans = [];
    private VoteFile? _votes;

    public SegmentSet Segments { get; } = new(fileSystem, options);
    public WalReplay Replay { get; } = new(options.Directory);
    public WalChain Chain { get; private set; } = null!;
    public VoteFile Votes => _votes!;

    public void Run()
    {
        fileSystem.CreateDirectory(options.Directory);
        // Sync the directory, because an earlier process may have created files without doing so. Otherwise a power
        // failure could lose those files together with the data that this process writes to them.
        fileSystem.SyncDirectory(options.Directory);
        ReadSegments();
        _votes = OpenVotes();
        Chain = WalChain.Build(_scans, _votes.SequenceSeen, options.Directory);
        if (Chain.TornTail() is { } torn)
            WalLogMessages.TornTail(logger, torn.File, torn.Offset, Chain.LastSequence + 1);
        foreach (SegmentScan scan in Chain.Live) TakeLive(scan);
        Replay.CheckComplete();
        ForgetRemoved();
        CheckTerms();
        foreach (SegmentScan scan in Chain.Stale) Segments.AddFree(FileOf(scan));
        WalLogMessages.Recovered(logger, Replay.Groups.Count, Chain.Live.Count, Chain.LastSequence);
    }

    public void Abandon()
    {
        _votes?.Dispose();
        foreach (SegmentFile file in _files) file.Dispose();
    }

    private void ReadSegments()
    {
        using ReadBuffer buffer = new();
        foreach (string name in fileSystem.List(options.Directory))
        {
            if (SegmentFile.NumberOf(name) is not { } number) continue;
            IFile file = fileSystem.Open($"{options.Directory}/{name}", FileOpen.OpenExisting);
            _files.Add(new SegmentFile(number, file, file.Length));
            _scans.Add(SegmentScan.Read(file, number, walId, buffer));
        }
    }

    private VoteFile OpenVotes()
    {
        string path = VoteFile.PathIn(options.Directory);
        if (fileSystem.FileExists(path)) return VoteFile.Open(fileSystem, options.Directory, walId, logger);
        // A missing votes file indicates corruption if any batch exists, because that file is made durable before the
        // first segment is created.
        if (_scans.Exists(scan => scan.Batches.Count > 0 || scan.EvidenceSequence > 0))
            throw new WalCorruptionException(
                $"The votes file '{path}' is missing, although the WAL exists. This replica might vote twice in a "
                + "term, so the node does not start. To repair the node, start it with an empty data directory and run "
                + $"{WalFormat.RepairCommand}", path, 0);
        WalLogMessages.Created(logger, options.Directory, walId);
        return VoteFile.Create(fileSystem, options.Directory, walId);
    }

    private void TakeLive(SegmentScan scan)
    {
        SegmentFile file = FileOf(scan);
        file.Segment = (uint)scan.Segment;
        file.SyncedBytes = scan.End;
        Segments.AddLive(file);
        Replay.Apply(scan, file.File);
    }

    /// <summary>
    /// Clears the vote slots of removed groups, because a crash may have occurred between writing a Removed record and
    /// clearing its slot.
    /// </summary>
    private void ForgetRemoved()
    {
        List<GroupId> gone = [.. Votes.States
            .Where(slot => Replay.RemovedUpToGeneration.TryGetValue(slot.Group, out ulong generation)
                && slot.Generation <= generation)
            .Select(slot => slot.Group)];
        Votes.Clear(gone, Chain.LastSequence);
    }

    /// <summary>
    /// Checks that the votes file is not outdated. A term is made durable before any entry of that term, so no entry
    /// may have a higher term than the votes file records.
    /// </summary>
    private void CheckTerms()
    {
        foreach ((GroupId group, RecoveredLogSummary outline) in Replay.Outlines)
        {
            Term term = Votes.StateOf(group).Term;
            if (outline.LastTerm <= term) continue;
            string path = VoteFile.PathIn(options.Directory);
            throw new WalCorruptionException(
                $"The votes file '{path}' has term {term} for group {group}, but its log has an entry of term "
                + $"{outline.LastTerm}: the votes file is older than the log. The node does not start. To repair the "
                + $"node, start it with an empty data directory and run {WalFormat.RepairCommand}", path, 0);
        }
    }

    private SegmentFile FileOf(SegmentScan scan) => _files.First(file => file.Number == scan.Number);
}
