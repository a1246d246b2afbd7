using Google.Protobuf;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// Fills the staged range from chunks. Checkpoints and Raft snapshots contain only complete revisions of a range, so
/// the records of a revision are buffered in the group's state until that revision is complete.
/// </summary>
internal sealed class StagedRecords(HostedRange range, StagedLeases leases, StateHasher hash)
{
    /// <summary>
    /// The maximum size of the buffered records of one revision. The first limit applies from cluster version 5 on, and
    /// the legacy limit before that. A larger buffer might not fit into a checkpoint together with the group's other
    /// state. The limits must never change, because all replicas must agree.
    /// </summary>
    private const long PendingBytesMax = 512L << 20, LegacyPendingBytesMax = 64L << 20;

    private readonly List<ByteString> _pending = [];
    private long _pendingBytes;

    public HostedRange Range => range;

    /// <summary>The position of the first record that has not arrived. The message must not be modified.</summary>
    public RecordPosition Position { get; private set; } = new() { Revision = 1 };

    public IReadOnlyList<ByteString> Pending => _pending;

    /// <summary>
    /// The source's compaction revision in the first chunk, or null until that chunk arrives. If the source compacts
    /// later, the copy can miss the tombstones of keys that are already staged.
    /// </summary>
    public ulong? SourceCompactRevision { get; private set; }

    public void Restore(RecordPosition position, IEnumerable<ByteString> pending, ulong? sourceCompactRevision)
    {
        (Position, SourceCompactRevision) = (position, sourceCompactRevision);
        _pending.AddRange(pending);
        _pendingBytes = _pending.Sum(record => (long)record.Length);
    }

    /// <summary>Why a chunk that starts at <see cref="Position"/> cannot be added, or null.</summary>
    public Refusal? Refusal(StageRecords chunk, uint clusterVersion)
    {
        if (SourceCompactRevision is { } first && first != chunk.CompactRevision)
            return new(RefusalCode.CopyInterrupted);
        var bytesMax =
            ClusterFeature.MovingLargeRevisions.IsEnabledAt(clusterVersion) ? PendingBytesMax : LegacyPendingBytesMax;
        if (_pendingBytes > bytesMax) return new(RefusalCode.CopiedRevisionTooLarge, Position.Revision, bytesMax);
        var next = (Position.Revision, Position.Sub);
        foreach (var bytes in chunk.Records)
        {
            var id = StoredRecord.IdIn(range.Store.Incarnation, bytes.Span);
            try
            {
                if (!range.Descriptor.Contains(StoredRecord.Parse(bytes.Span, id).Key))
                    return new(RefusalCode.CopiedRecordOutsideRange);
            }
            catch (RecordCorruptException)
            {
                return new(RefusalCode.CopiedRecordCorrupted);
            }
            if ((id.Revision.Value, id.Sub).CompareTo(next) < 0) return new(RefusalCode.CopiedRecordsOutOfOrder);
            next = (id.Revision.Value, id.Sub + 1);
        }
        return chunk.To is { } to && (to.Revision, to.Sub).CompareTo(next) >= 0
            ? null : new(RefusalCode.ChunkEndsEarly);
    }

    public void Add(StageRecords chunk, GroupTimeConverter shift)
    {
        var convert = shift.Deadline;
        (Position, SourceCompactRevision) = (chunk.To, chunk.CompactRevision);
        if (_pending.Count > 0 && IsComplete(_pending[0].Span))
        {
            foreach (var record in _pending) Store(record.Span);
            _pending.Clear();
            _pendingBytes = 0;
        }
        foreach (var bytes in chunk.Records)
        {
            var id = StoredRecord.IdIn(range.Store.Incarnation, bytes.Span);
            var parsed = StoredRecord.Parse(bytes.Span, id);
            var record = (parsed.Deadline | parsed.LeaseDeadline) == 0
                ? bytes : UnsafeByteOperations.UnsafeWrap(parsed.CopyAs(id.Sub, convert));
            hash.Change(StateChangeKind.RecordStaged, id.Incarnation.Value, id.Revision.Value, id.Sub);
            hash.Mix(record.Span);
            if (IsComplete(record.Span)) Store(record.Span);
            else Keep(record);
        }
        range.RaiseTo(new Revision(Position.Revision - 1));
        // Compact during the copy, so that keys whose history is no longer needed do not stay in memory.
        range.Store.Compact(new Revision(Math.Min(chunk.CompactRevision, range.Revision.Value)));
    }

    private bool IsComplete(ReadOnlySpan<byte> record) =>
        StoredRecord.IdIn(range.Store.Incarnation, record).Revision.Value < Position.Revision;

    private void Keep(ByteString record)
    {
        _pending.Add(record);
        _pendingBytes += record.Length;
    }

    private void Store(ReadOnlySpan<byte> bytes)
    {
        var id = StoredRecord.IdIn(range.Store.Incarnation, bytes);
        var record = StoredRecord.Parse(bytes, id);
        range.Store.TryGetNewest(record.Key, out var before);
        range.Store.Restore(id, bytes);
        if (before.Deadline != 0) range.Expiries.Remove(record.Key, before.Deadline);
        if (record.Deadline != 0) range.Expiries.Add(record.Key, record.Deadline);
        if (before.Lease != record.Lease)
            leases.Set(new AttachedKey(range.Descriptor.Keyspace, record.Key.ToArray()), new LeaseId(record.Lease));
    }
}
