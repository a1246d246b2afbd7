using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Wal;

/// <summary>
/// Recovers a WAL that <see cref="WalRecovery"/> has refused. It replays every intact batch, and treats each break in
/// their numbers as a hole that may have held any record of any group. It discards nothing before
/// <see cref="Accept"/> is called.
/// </summary>
internal sealed class WalSalvage(IFileSystem fileSystem, WalOptions options, ulong walId, ILogger logger)
{
    private readonly Dictionary<int, SegmentFile> _files = [];
    private readonly List<SegmentScan> _stale = [];
    /// <summary>The segment with the last batch that was replayed.</summary>
    private SegmentScan? _newest;
    private VoteFile? _votes;
    private bool _areVotesLost;

    public SegmentSet Segments { get; } = new(fileSystem, options);
    public WalReplay Replay { get; } = new(options.Directory);
    public VoteFile Votes => _votes!;
    public uint Floor { get; private set; } = 1;

    /// <summary>
    /// The number after which the WAL continues. If its end was lost, this is higher than that of the last intact
    /// batch, so that every later recovery finds a hole there.
    /// </summary>
    public ulong LastSequence { get; private set; }

    /// <summary>The newest segment if it is free of corruption and no batch after it was lost, or else null.</summary>
    public SegmentScan? IntactNewest =>
        _newest is { HasReadErrors: false, IsContiguous: true } && _newest.LastSequence == LastSequence
            ? _newest : null;

    /// <exception cref="WalCorruptionException">A file belongs to another WAL, or is malformed.</exception>
    public void Run()
    {
        using ReadBuffer buffer = new();
        foreach (SegmentFile file in SegmentFile.OpenAll(fileSystem, options.Directory)) _files.Add(file.Number, file);
        List<SegmentScan> scans = [.. _files.Keys.Order().Select(number => Scan(number, buffer))];

        List<SegmentScan> live = SelectLive(scans);
        _stale.AddRange(scans.Except(live));
        foreach (SegmentScan scan in live) ReplaySegment(scan, buffer);

        OpenVotes();
        ulong synced = NewestSynced(scans);
        if (synced > LastSequence)
        {
            Replay.SkipHole(LastSequence);
            LastSequence = synced;
        }

        // A Removed record must be durable before its vote slot is cleared.
        if (_newest is not null) _files[_newest.Number].Rewrite(_newest.Batches[^1]);
        if (_areVotesLost) ReplaceVotes();
        else Replay.ForgetRemoved(Votes);
        Replay.MarkUnconfirmed(Votes);
    }

    /// <summary>Makes the result durable, and releases the files that hold nothing of use.</summary>
    public void Accept()
    {
        // The witness comes first, because a released file may hold the only evidence that the end was lost.
        if (_areVotesLost) Votes.Rewrite();
        else Votes.WriteWitnessDurably(LastSequence);

        foreach (SegmentScan scan in _stale)
        {
            _files[scan.Number].IsSalvaged = scan.HasReadErrors;
            Segments.AddFree(_files[scan.Number]);
        }
    }

    public void Abandon()
    {
        _votes?.Dispose();
        foreach (SegmentFile file in _files.Values) file.Dispose();
    }

    private SegmentScan Scan(int number, ReadBuffer buffer) =>
        SegmentScan.Salvage(_files[number].File, number, walId, buffer);

    private List<SegmentScan> SelectLive(List<SegmentScan> scans)
    {
        List<SegmentScan> segments =
        [
            .. scans.Where(scan => scan.Batches.Count > 0).GroupBy(scan => scan.Segment).OrderBy(files => files.Key)
                .Select(SelectFile),
        ];
        if (segments is [.., var newest]) Floor = (uint)Math.Clamp(newest.Batches[^1].Header.Floor, 1, newest.Segment);
        return segments.FindAll(scan => scan.Segment >= Floor);
    }

    /// <summary>
    /// A misdirected write can put a part of a segment into a second file, and the file with more of it counts. Two
    /// different heads mean that a lost file has returned after its segment id was used again.
    /// </summary>
    private static SegmentScan SelectFile(IEnumerable<SegmentScan> files)
    {
        List<SegmentScan> heads =
            [.. files.Where(scan => scan.Batches[0].Offset == 0).DistinctBy(scan => scan.Batches[0])];
        if (heads is [var one, var other, ..])
            throw WalCorruptionException.Of(
                $"'{one.Path}' and '{other.Path}' hold different versions of segment {one.Segment}", one.Path, 0);
        return files.MaxBy(scan => scan.Batches.Count)!;
    }

    private void ReplaySegment(SegmentScan found, ReadBuffer buffer)
    {
        SegmentScan scan = Scan(found.Number, buffer);
        if (!scan.Batches.SequenceEqual(found.Batches))
            throw new IOException($"'{scan.Path}' has returned different data when it was read again. Check the disk");

        foreach (BatchDescriptor batch in scan.Batches)
        {
            bool isInOrder = LastSequence == 0
                ? scan.Segment == Floor && batch.Offset == 0 : batch.Header.Sequence == LastSequence + 1;
            if (!isInOrder) Replay.SkipHole(LastSequence);
            Replay.Apply(batch, buffer.Content, scan.Path);
            LastSequence = batch.Header.Sequence;
        }

        SegmentFile file = _files[scan.Number];
        file.Segment = (uint)scan.Segment;
        file.SyncedBytes = scan.End;
        file.IsSalvaged = true;
        Segments.AddLive(file);
        _newest = scan;
    }

    private void OpenVotes()
    {
        try
        {
            if (fileSystem.FileExists(VoteFile.PathIn(options.Directory)))
                _votes = VoteFile.Open(fileSystem, options.Directory, walId, logger);
        }
        catch (WalCorruptionException corruption) when (!corruption.IsForeign)
        {
            WalLogMessages.VotesLost(logger, corruption.Problem);
        }

        _areVotesLost = _votes is null || Replay.FindTermAhead(_votes) is not null;
    }

    /// <summary>
    /// Returns the newest batch that may have been acknowledged. The votes file holds the witness, so its loss counts
    /// as the loss of a batch. That also makes every log incomplete, so that no replica votes again.
    /// </summary>
    private ulong NewestSynced(List<SegmentScan> scans)
    {
        ulong begun = scans.Select(scan => scan.EvidenceSequence).DefaultIfEmpty().Max();
        ulong misplaced = _stale.Where(scan => scan.Batches.Count > 0).Select(scan => scan.LastSequence)
            .DefaultIfEmpty().Max();
        ulong witnessed = _votes?.SequenceSeen ?? 0;

        bool isEndLost = _areVotesLost || begun > LastSequence + 1 || Math.Max(misplaced, witnessed) > LastSequence
            || _newest is null || _newest.IsTruncated(options.SegmentBytes) || _newest.IsEndUnreadable;
        return isEndLost ? new[] { LastSequence + 1, begun, misplaced, witnessed }.Max() : LastSequence;
    }

    private void ReplaceVotes()
    {
        // No Removed record may apply to the new slots, including a record that cannot be read at the moment.
        ulong generation = Replay.RemovedUpToGeneration.Values.DefaultIfEmpty().Max() + uint.MaxValue;
        _votes?.Dispose();
        _votes = VoteFile.ForLostVotes(fileSystem, options, walId, generation, LastSequence);
    }
}
