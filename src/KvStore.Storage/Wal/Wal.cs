using System.Runtime.ExceptionServices;
using KvStore.Raft;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Wal;

/// <summary>
/// The node's write-ahead log, shared by all its groups (docs/internals/guarantees.md, docs/internals/formats/wal.md).
/// Only the WAL writer may call <see cref="Write"/>, <see cref="Idle"/> and <see cref="Seal"/>. The other members may
/// be called from any thread.
/// </summary>
public sealed class Wal : IDisposable
{
    /// <summary>
    /// The delay between the newest batch and the seal record, which proves to recovery that this batch was synced.
    /// Including the timer's inaccuracy, the delay is at most 5 ms.
    /// </summary>
    private static readonly TimeSpan SealDelay = TimeSpan.FromMilliseconds(4);
    /// <summary>The interval at which the free space is checked while it is low and nothing is being written.</summary>
    private static readonly TimeSpan RoomCheckDelay = TimeSpan.FromSeconds(1);
    private const int PartBytesMax = 4 << 20;

    private readonly WalOptions _options;
    private readonly ILogger _logger;
    private readonly ulong _walId;
    private readonly uint _seed;
    /// <summary>Guards the groups, the segments and their reader counts. It is never held during disk access.</summary>
    private readonly Lock _gate = new();
    private readonly SortedDictionary<GroupId, GroupLogIndex> _groups;
    private readonly SegmentSet _segments;
    private readonly VoteFile _votes;
    private readonly BatchEncoder _encoder;
    private readonly FreeSpaceMonitor _freeSpace;
    private readonly EntryLocator _locator;
    private readonly IdleWork _idleWork;
    private readonly WalWitness _witness;
    private readonly LogFloor _floor;
    private readonly LogEnds _ends;
    private readonly RecentChanges _recent;
    private readonly RecordEncoder _records;
    private readonly WalBatchPlan _plan = new();
    private readonly List<GroupId> _removed = [];

    /// <summary>The newest synced batch. Batch n + 1 is written only after batch n was synced.</summary>
    private ulong _sequence;
    /// <summary>The offset of the next batch in the current segment.</summary>
    private long _end;
    private bool _isSealed = true;
    private MonotonicTime? _sealDue;
    private Exception? _failure;
    /// <summary>The result of recovery. It is null after <see cref="TakeRecovered"/>.</summary>
    private WalReplay? _replay;
    /// <summary>Set from <see cref="Salvage"/> until <see cref="AcceptCorruption"/>.</summary>
    private WalSalvage? _salvage;

    private Wal(IFileSystem fileSystem, WalOptions options, ulong walId, ILogger logger, WalReplay replay,
        SegmentSet segments, VoteFile votes)
    {
        _options = options;
        _logger = logger;
        _groups = replay.Groups;
        _replay = replay;
        _segments = segments;
        _votes = votes;
        _walId = walId;
        _seed = WalFormat.SeedOf(walId);
        int partBytes = Math.Min(PartBytesMax, options.SegmentBytes / 2);
        _encoder = new BatchEncoder(walId);
        _recent = new RecentChanges(_groups);
        _records = new RecordEncoder(_encoder, _plan, _recent, partBytes, FlushPart);
        _ends = new LogEnds(_groups, _recent, partBytes / 2);
        _floor = new LogFloor(_groups, segments, options.SegmentBytes);
        _freeSpace = new FreeSpaceMonitor(segments, options, logger);
        _locator = new EntryLocator(_groups, segments, _gate);
        _idleWork = new IdleWork(segments, options);
        _witness = new WalWitness(votes);
        Integrity = new WalIntegrity(fileSystem, segments, votes, _gate, _seed);
        QuietGroups = new QuietGroups(_groups, _gate, options);
        Repair = new WalRepair(_groups, segments, _gate, _seed, options, logger);
    }

    public WalIntegrity Integrity { get; }
    public QuietGroups QuietGroups { get; }
    public WalRepair Repair { get; }

    /// <summary>
    /// Opens the WAL in the directory, or creates an empty one. <paramref name="walId"/> is a random number that
    /// permanently identifies the directory.
    /// </summary>
    /// <exception cref="WalCorruptionException">The WAL has corruption other than a torn tail, or contains files of
    /// another WAL.</exception>
    /// <exception cref="IOException">The disk failed.</exception>
    public static Wal Open(IFileSystem fileSystem, WalOptions options, ulong walId, ILogger logger)
    {
        options.Validate();
        WalRecovery opening = new(fileSystem, options, walId, logger);
        try
        {
            opening.Run();
            Wal wal = new(fileSystem, options, walId, logger, opening.Replay, opening.Segments, opening.Votes);
            wal.Continue(opening.Chain.Live.LastOrDefault());
            return wal;
        }
        catch
        {
            opening.Abandon();
            throw;
        }
    }

    /// <summary>
    /// Opens a WAL that <see cref="Open"/> has refused, and recovers what is intact. The recovered groups state what
    /// they may lack. Nothing may be written before <see cref="AcceptCorruption"/>.
    /// </summary>
    /// <exception cref="WalCorruptionException">The directory holds files of another WAL or format.</exception>
    public static Wal Salvage(IFileSystem fileSystem, WalOptions options, ulong walId, ILogger logger,
        WalCorruptionException corruption)
    {
        WalSalvage salvage = new(fileSystem, options, walId, logger);
        try
        {
            salvage.Run();
            return new Wal(fileSystem, options, walId, logger, salvage.Replay, salvage.Segments, salvage.Votes)
            {
                _salvage = salvage, Corruption = corruption,
            };
        }
        catch
        {
            salvage.Abandon();
            throw;
        }
    }

    /// <summary>The reason why the WAL had to be salvaged, or null if it was intact.</summary>
    public WalCorruptionException? Corruption { get; private init; }

    /// <summary>Continues a salvaged WAL, in a new segment unless the newest one is intact.</summary>
    public void AcceptCorruption()
    {
        WalSalvage salvage = _salvage ?? throw new InvalidOperationException("no salvage is pending");
        WalLogMessages.Salvaged(_logger, Corruption!.Problem);
        salvage.Accept();
        _salvage = null;

        RecoveredBatch = _sequence = salvage.LastSequence;
        _floor.HoldForHoles(salvage.Floor);
        Continue(salvage.IntactNewest);
    }

    /// <summary>The number of the newest batch that was found when the WAL was opened; 0 for a new WAL.</summary>
    public ulong RecoveredBatch { get; private set; }

    /// <summary>The number of the newest synced batch. It never decreases, even across a crash. Thread-safe.</summary>
    public ulong SyncedBatch => Volatile.Read(ref _sequence);

    /// <summary>
    /// Returns the groups found at startup, ordered by id. It may be called only once, before the first write.
    /// </summary>
    public IReadOnlyList<WalGroupRecovery> TakeRecovered()
    {
        WalReplay replay = _replay ?? throw new InvalidOperationException("the recovered groups were taken already");
        _replay = null;
        return replay.Describe(_votes, LogOf);
    }

    /// <summary>
    /// Makes the batch durable. It writes the hard states first, and then the records with one sync, or with several
    /// syncs in order if they exceed 4 MiB. A hard state counts as newer than a Removed record of the same group in the
    /// same batch. A failure is permanent, and every later call throws the same exception.
    /// </summary>
    /// <exception cref="IOException">The write or the sync failed. No part of the batch may be
    /// acknowledged.</exception>
    public void Write(WalBatch batch)
    {
        ThrowIfFailed();
        try
        {
            WriteBatch(batch);
            _freeSpace.Check();
        }
        catch (Exception reason)
        {
            Fail(reason);
            throw;
        }
    }

    /// <summary>
    /// Writes the seal record if it is due, which is at most 5 ms after the last sync. The WAL writer calls it when its
    /// queue is empty. Returns the delay after which to call it again if nothing is written, or null if no call is
    /// needed.
    /// </summary>
    public TimeSpan? Idle(MonotonicTime now)
    {
        ThrowIfFailed();
        try
        {
            if (SealWhenDue(now) is { } delay)
            {
                _witness.UpdateIfDue(now);
                return delay;
            }

            _witness.Update();
            if (!HasRoom) _freeSpace.Check();
            return HasRoom ? _idleWork.Run(now) : RoomCheckDelay;
        }
        catch (Exception reason)
        {
            Fail(reason);
            throw;
        }
    }

    /// <summary>Returns the time until the seal is due, or null if the newest batch is sealed now.</summary>
    private TimeSpan? SealWhenDue(MonotonicTime now)
    {
        // If the current segment must not be written any more, request a seal record even if none is due, because
        // writing any record then starts the next segment.
        if (MustLeaveSegment) _isSealed = false;
        if (_isSealed) return null;

        _sealDue ??= now + SealDelay;
        if (now < _sealDue.Value) return _sealDue.Value - now;
        Seal();
        return null;
    }

    /// <summary>
    /// Prepares a clean shutdown, after which the next start detects the loss of any acknowledged batch.
    /// </summary>
    public void Finish()
    {
        RepeatLogEnds();
        Seal();
        _witness.UpdateDurably();
    }

    /// <summary>
    /// Writes where each log ends, unless space is scarce, so that corruption of an earlier batch affects only the
    /// groups that need that batch. The node calls it once before the WAL writer starts.
    /// </summary>
    public void RepeatLogEnds()
    {
        ThrowIfFailed();
        if (_groups.Count == 0 || !HasRoom) return;
        _ends.Load(LogOf);
        BeginBatch();
        _ends.AddTo(_encoder);
        if (_encoder.IsEmpty) return;

        WriteEncoded();
        _recent.Commit(_sequence);
        _isSealed = true;
    }

    /// <summary>Deletes all spare segment files but one, to free disk space for other uses.</summary>
    public void DeleteSpareSegments() => _segments.GiveBack();

    /// <summary>Writes the seal record at once if the newest batch is not sealed.</summary>
    public void Seal()
    {
        ThrowIfFailed();
        if (_isSealed) return;
        try
        {
            BeginBatch();
            WriteEncoded();
            _isSealed = true;
            _sealDue = null;
        }
        catch (Exception reason)
        {
            Fail(reason);
            throw;
        }
    }

    /// <summary>
    /// Writes and syncs a seal record even if none is due, so that the writer can measure an idle disk. Returns false
    /// without writing if space is scarce.
    /// </summary>
    public bool TryProbe()
    {
        if (!HasRoom || IsAtTarget || _floor.IsHeldAgainstDemand) return false;
        _isSealed = false;
        Seal();
        return true;
    }

    /// <summary>Returns a reader for a group's durable entries.</summary>
    public ILogSource LogOf(GroupId group) => new LogReader(_locator, group, _seed);

    /// <summary>
    /// The group that should checkpoint because it still needs the oldest segment. Null unless the WAL is near its
    /// target size or is making its existing segments obsolete.
    /// </summary>
    public GroupId? GroupToCheckpoint
    {
        get { lock (_gate) return _segments.ForgetBelow > 0 ? _floor.Pinning : null; }
    }

    /// <summary>
    /// While the WAL is near or above its target size, returns the index up to which a group should truncate its log at
    /// its next checkpoint, so that it no longer needs the older half of the segments. Returns None if no truncation is
    /// needed.
    /// </summary>
    public LogIndex IndexToForget(GroupId group)
    {
        lock (_gate) return _floor.IndexToForget(group);
    }

    /// <summary>Returns the record that truncates a stopped replica's log at <see cref="IndexToForget"/>.</summary>
    public WalRecord RecordToForget(GroupId group)
    {
        LogIndex until = IndexToForget(group);
        Term term = until == GroupLogIndex.Lost ? Term.None : LogOf(group).Read(until, until.Next, 1)[0].Term;
        return WalRecord.Compacted(group, until, term);
    }

    /// <summary>Whether another segment would exceed the target size.</summary>
    public bool IsAtTarget
    {
        get { lock (_gate) return _segments.IsAtTarget; }
    }

    /// <summary>
    /// False if the free disk space is below the reserve. The node then refuses proposals with RESOURCE_EXHAUSTED, but
    /// still serves reads.
    /// </summary>
    public bool HasRoom => _freeSpace.HasRoom;

    /// <summary>
    /// False if the free disk space is below <see cref="WalOptions.FloorBytes"/>. The node then also refuses deletions
    /// and entries from leaders on other nodes, because a failed WAL write would stop the node.
    /// </summary>
    public bool HasRoomForOthers => _freeSpace.HasRoomForOthers;

    /// <summary>The total size of the segment files that hold the live log.</summary>
    public long Bytes
    {
        get { lock (_gate) return _segments.LiveBytes; }
    }

    public void Dispose()
    {
        _failure ??= new ObjectDisposedException(nameof(Wal));
        _salvage?.Abandon();
        _segments.Dispose();
        _votes.Dispose();
        _encoder.Dispose();
    }

    /// <summary>Returns the index of a group's oldest entry. The group must have a log in this WAL.</summary>
    public LogIndex FirstIndexOf(GroupId group)
    {
        lock (_gate) return _groups[group].FirstIndex;
    }

    /// <summary>Prepares to append after the batches of the given segment, or else in a new segment.</summary>
    private void Continue(SegmentScan? newest)
    {
        _recent.Since = newest?.LastSequence ?? _sequence;
        if (newest is null)
        {
            StartSegment(0);
        }
        else
        {
            RecoveredBatch = _sequence = newest.LastSequence;
            _end = newest.End;
            _witness.Batch = newest.Batches.FindLast(batch => !batch.Header.IsSeal).Header.Sequence;
            lock (_gate) _floor.Update();
            _isSealed = newest.Batches.Count == 1 || newest.Batches[^1].Header.IsSeal;
            Seal();
            // Spare the next start from reading the free files. The floor that frees them is durable only now.
            DeleteSpareSegments();
        }
        _freeSpace.Check();
    }

    private void WriteBatch(WalBatch batch)
    {
        ulong voteGeneration = _votes.Generation;
        _plan.Check(batch, _groups);
        _votes.Write(batch.HardStates, _witness.Batch, _plan);
        if (batch.Records.Count == 0) return;
        BeginBatch();
        if (_ends.IsDue) _ends.AddTo(_encoder);
        foreach (WalRecord record in batch.Records)
        {
            if (record.Kind == WalRecordKind.Entries) _records.AddEntries(record);
            else _records.AddMark(record, voteGeneration);
            _ends.Observe(record);
        }
        FlushPart();
        ForgetVotes(batch);
    }

    private void FlushPart()
    {
        if (_encoder.IsEmpty) return;
        long start = WriteEncoded();
        _witness.Batch = _sequence;
        _isSealed = false;
        _sealDue = null;
        lock (_gate)
        {
            if (_plan.ApplyTo(_groups, _segments.Current.Segment, start)) _floor.Update();
        }
        _recent.Commit(_sequence);
        BeginBatch();
    }

    private void BeginBatch()
    {
        _encoder.Begin();
        _recent.AddTo(_encoder);
        _plan.Begin();
    }

    /// <summary>A short file is left, because once it is full, recovery would take it for a truncated one.</summary>
    private bool MustLeaveSegment =>
        (_segments.IsCurrentRetired || _segments.Current.Length < _options.SegmentBytes) && HasRoom;

    /// <summary>Writes and syncs the batch in the encoder; returns its offset in the segment.</summary>
    private long WriteEncoded()
    {
        if (_end + _encoder.TotalBytes > _segments.Current.Length || MustLeaveSegment)
            StartSegment(_encoder.TotalBytes);
        long offset = _end;
        WriteAndSync(_segments.Current,
            _encoder.Finish(_segments.Current.Segment, _sequence + 1, _floor.Segment, offset), offset);
        return offset;
    }

    /// <summary>
    /// Starts the next segment, with room for the batch. It begins with every group's compaction point, so that the
    /// Compacted and Reset records of older segments can be discarded with those segments.
    /// </summary>
    private void StartSegment(int batchBytes)
    {
        using BatchEncoder head = new(_walId);
        foreach (GroupLogIndex log in _groups.Values)
            if (log.CompactedIndex > LogIndex.None)
                head.AddMark(WalRecordKind.Compacted, log.Group, log.CompactedIndex, log.CompactedTerm);
        SegmentFile file = _segments.TakeOrCreate((long)head.TotalBytes + batchBytes);
        // If all segments were lost, the missing segment 1 is the hole that later recoveries must find.
        file.Segment = !_segments.IsEmpty ? _segments.Current.Segment + 1 : Corruption is null ? 1u : 2u;
        file.SyncedBytes = 0;
        lock (_gate)
        {
            _segments.AddLive(file);
            QuietGroups.SegmentStarted(file.Segment);
            _floor.Update();
        }
        WriteAndSync(file, head.Finish(file.Segment, _sequence + 1, _floor.Segment, 0), 0);

        // Without the witness, the previous segment would pass for the newest one if this file vanished.
        _witness.Batch = _sequence;
        if (file.Segment > 1) _witness.Update();
    }

    private void WriteAndSync(SegmentFile file, ReadOnlySpan<byte> bytes, long offset)
    {
        file.File.WriteDirectAt(bytes, offset);
        file.File.Sync();
        _options.Synced?.Invoke();
        _sequence++;
        _end = offset + bytes.Length;
        _ends.Written(bytes.Length);
        _idleWork.Postpone();
        List<SegmentFile>? released;
        lock (_gate)
        {
            _floor.CountWrite(bytes.Length);
            (file.SyncedBytes, released) = (_end, _segments.Release(_floor.Segment));
        }
        if (released is null) return;
        foreach (SegmentFile unused in released) _segments.AddFree(unused);
    }

    private void ForgetVotes(WalBatch batch)
    {
        _removed.Clear();
        foreach (WalRecord record in batch.Records)
            if (record.Kind == WalRecordKind.Removed && !batch.HasHardState(record.Group)) _removed.Add(record.Group);
        _votes.Clear(_removed, _witness.Batch);
    }

    private void Fail(Exception reason)
    {
        if (_failure is null) WalLogMessages.WriteFailed(_logger, reason);
        _failure ??= reason;
    }

    private void ThrowIfFailed()
    {
        if (_failure is not null) ExceptionDispatchInfo.Throw(_failure);
        Invariant.That(_salvage is null, "a salvaged WAL is written only after its corruption was accepted");
    }
}
