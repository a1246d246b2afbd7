using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Engine;

/// <summary>
/// Reclaims the space of a store's log in short steps, from its oldest record to where it ended when the sweep began
/// (docs/internals/decisions/record-store.md). Only the background worker may use the public members.
/// </summary>
public sealed class LogSweep
{
    /// <summary>FASTER's header of a record and the largest padding for alignment.</summary>
    private const int RecordOverheadBytes = 44;

    private readonly IRecordStore _records;
    private readonly Func<IReadOnlyDictionary<RangeIncarnation, RangeStore>> _ranges;
    private readonly ILogger _logger;
    private readonly CopiedHistory _copies = new();
    /// <summary>The end of the log when the sweep began, or 0. Later records are copies or new writes.</summary>
    private long _end;
    /// <summary>The end of the log when the newest durable checkpoint began.</summary>
    private long _checkpointedEnd;

    /// <summary>
    /// The part of <see cref="SlackBytes"/> that the latest sweep has not yet found to be garbage. Whatever remains
    /// when the sweep finishes is unused space in log pages. If that space counted as garbage, sweeps would repeat
    /// forever.
    /// </summary>
    private long _slackLeft;

    /// <param name="ranges">Returns the store's ranges. It returns a new dictionary whenever they have changed.</param>
    internal LogSweep(IRecordStore records, Func<IReadOnlyDictionary<RangeIncarnation, RangeStore>> ranges,
        ILogger logger)
    {
        (_records, _ranges, _logger, _checkpointedEnd) = (records, ranges, logger, records.LogEnd);
        // An earlier process may have copied any record.
        _copies.Add(records.LogEnd, ranges().Values.Select(range => (range, Revision.Zero)));
    }

    /// <summary>Whether a sweep has begun and is not complete.</summary>
    public bool IsActive => _records.LogStart < _end;

    /// <summary>Whether garbage has made the log at least twice as large as its live records.</summary>
    public bool IsDue => 2 * SlackBytes >= _records.LogBytes && WouldFree(_records.LogBytes / 4);

    /// <summary>Whether a sweep would free enough space to justify its I/O on a nearly full disk.</summary>
    public bool IsWorthwhile => WouldFree(_records.LogBytes / 16);

    /// <summary>Whether the log has grown beyond its oldest file, which a sweep can therefore empty.</summary>
    public bool HasCompleteFile => _records.LogStart < RoundDown(_records.LogEnd, _records.FileBytes);

    /// <summary>The part of the log that readable records do not occupy.</summary>
    private long SlackBytes => _records.LogBytes
        - _ranges().Values.Sum(range => range.RecordBytes + range.Index.Tables.Records * RecordOverheadBytes);

    /// <summary>Takes the next step of the active sweep, or the first step of a new one.</summary>
    /// <exception cref="RecordCorruptException">The log or the index could not be read.</exception>
    public SweepOutcome Step() => Step(unitBytes: 1);

    /// <summary>
    /// Like <see cref="Step()"/>, but the sweep ends only at the end of a file. Copying a part of a file would take
    /// space without freeing any.
    /// </summary>
    public SweepOutcome StepOnScarceDisk() => HasCompleteFile ? Step(_records.FileBytes) : SweepOutcome.Blocked;

    /// <summary>Reports that the log is durable up to this address. Thread-safe.</summary>
    internal void Checkpointed(long logEnd) => Volatile.Write(ref _checkpointedEnd, logEnd);

    private static long RoundDown(long address, long unitBytes) => address - address % unitBytes;

    /// <param name="unitBytes">The sweep ends or waits for a checkpoint only at a multiple of this size.</param>
    private SweepOutcome Step(long unitBytes)
    {
        if (RoundDown(_end, unitBytes) <= _records.LogStart)
            (_end, _slackLeft) = (_records.LogEnd, Math.Max(0, SlackBytes));
        _end = RoundDown(_end, unitBytes);
        var until = Math.Min(_end, RoundDown(Volatile.Read(ref _checkpointedEnd), unitBytes));
        var before = _records.LogBytes;
        if (until <= _records.LogStart || Reclaim(until) is not { } step) return SweepOutcome.Blocked;
        StoreLogMessages.Reclaimed(_logger, before, _records.LogBytes);
        _slackLeft = Math.Max(0, _slackLeft - step.DroppedBytes);
        // Once all garbage has been found, the rest of the log is live, and copying it would free nothing.
        if (_slackLeft == 0 && _records.LogStart % unitBytes == 0) _end = 0;
        return !IsActive ? SweepOutcome.Completed
            : step.HasEmptiedFile || _records.LogStart == until ? SweepOutcome.NeedsCheckpoint : SweepOutcome.Advanced;
    }

    private bool WouldFree(long bytes) => SlackBytes - _slackLeft >= Math.Max(_records.ReclaimBytesMin, bytes);

    private ReclaimStep? Reclaim(long until)
    {
        // Each range's dropped revision is read only once. Records that a later compaction drops therefore stay live
        // for this step, so the revisions that the step records for its copies are accurate.
        var ranges = _ranges();
        var owners = ranges.Values.Select(range => (Range: range, Dropped: range.DroppedThrough)).ToArray();
        var droppable = _copies.DroppableTombstones(_records.LogStart);
        var (hasCopied, keptBytes, kept) = (false, 0L, new HashSet<RecordId>());
        try
        {
            // The next sweep drops the kept tombstones, so they count as garbage.
            return _records.Reclaim(until, IsLive) is { } step
                ? step with { DroppedBytes = step.DroppedBytes + keptBytes } : null;
        }
        catch (Exception changed) when (changed is RangesChangedException or SnapshotEndedException)
        {
            return null;
        }
        finally
        {
            if (hasCopied) _copies.Add(_records.LogEnd, owners);
        }

        bool IsLive(in RecordId id, ReadOnlySpan<byte> record)
        {
            // The records of a range incarnation may belong to the original range and to those split off it.
            foreach (var (range, dropped) in owners)
                if (range.MayReach(id, record, dropped)) return hasCopied = true;
            // A range that was created during the step may need the record. The log's start has not moved yet, so the
            // step can be aborted.
            if (!ReferenceEquals(ranges, _ranges())) throw new RangesChangedException();
            if (!droppable.TryGetValue(id.Incarnation, out var through) || id.Revision <= through
                || !StoredRecord.Parse(record, id).IsTombstone)
                return false;
            if (!kept.Add(id)) return true;
            keptBytes += record.Length + RecordOverheadBytes;
            return true;
        }
    }

    private sealed class RangesChangedException : Exception;
}
