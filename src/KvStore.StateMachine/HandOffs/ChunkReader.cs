using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// Reads the records that a range split or move transfers, with their history, as chunks for the target group. The
/// source does not compact during the transfer, so a reader on any replica can continue at the target's position. Only
/// one thread may use the reader at a time, and a read may block on the disk.
/// </summary>
internal sealed class ChunkReader(OutgoingHandOff source) : IDisposable
{
    private RangeSnapshot? _snapshot;
    /// <summary>
    /// The record enumerator. Its current record is the first one at or after <see cref="_position"/>.
    /// </summary>
    private IEnumerator<(RecordId Id, byte[] Record)>? _records;
    private RecordPosition? _position;

    /// <summary>
    /// Whether the target has every record that the source has published. After Close, no more records follow.
    /// </summary>
    public bool IsCaughtUp(RecordPosition target) => target.Revision > source.Store.Revision.Value;

    /// <summary>
    /// Reads the chunk that starts at a position. Continuing at the end of the previous chunk is cheap.
    /// </summary>
    /// <param name="from">The target's position, or the end of the previous chunk.</param>
    /// <param name="sourceTime">The current group time of the source.</param>
    /// <param name="bytesMax">The chunk ends with the record that reaches this size.</param>
    /// <exception cref="SnapshotEndedException">The hand-off has ended, or the store was replaced.</exception>
    /// <exception cref="RecordCorruptException">A record is corrupt.</exception>
    public StageRecords Read(RecordPosition from, ulong sourceTime, int bytesMax = HandOffSteps.ChunkBytes)
    {
        var hasMore = (_records is not null && from.Equals(_position)) || Seek(from);
        var chunk = new StageRecords
        {
            From = from, CompactRevision = _snapshot!.Description.CompactRevision.Value, SourceTimeUs = sourceTime,
        };
        // Clear the position, so that the next call seeks again if an exception interrupts this chunk.
        _position = null;
        for (var bytes = 0; hasMore && bytes < bytesMax; hasMore = _records.MoveNext())
        {
            chunk.Records.Add(UnsafeByteOperations.UnsafeWrap(_records!.Current.Record));
            bytes += _records.Current.Record.Length;
        }
        if (hasMore)
        {
            var next = _records!.Current.Id;
            chunk.To = _position = new RecordPosition { Revision = next.Revision.Value, Sub = next.Sub };
            return chunk;
        }
        // If this source replica has not yet reached the requested revision, return `from` unchanged so that the
        // target's position does not move backwards.
        chunk.To = from.Revision > _snapshot.Revision.Value
            ? from : new RecordPosition { Revision = _snapshot.Revision.Next.Value };
        Dispose();
        return chunk;
    }

    public void Dispose()
    {
        _records?.Dispose();
        _snapshot?.Dispose();
        (_records, _snapshot) = (null, null);
    }

    /// <returns>Whether there is a record at or after the position.</returns>
    private bool Seek(RecordPosition from)
    {
        Invariant.That(from.Revision > 0, "a position comes from the target, which starts at revision 1");
        Dispose();
        var moved = source.HandOff.Moved;
        _snapshot = source.Store.Snapshot(null, SnapshotHistory.All);
        _records = _snapshot.RecordsIn(new Revision(from.Revision), moved.Start, moved.End)
            .SkipWhile(record => record.Id.Revision.Value == from.Revision && record.Id.Sub < from.Sub)
            .GetEnumerator();
        return _records.MoveNext();
    }
}
