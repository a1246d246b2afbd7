using Google.Protobuf;
using KvStore.Node.Admission;
using KvStore.Node.Memory;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.Shared.Transfers;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.Node.Snapshots;

/// <summary>
/// A Raft snapshot that is being sent to a follower in chunks. It consists of the records of pinned range snapshots and
/// the state at one applied index. A <see cref="TransferWindow"/> limits the chunks in flight. The follower
/// acknowledges with the number of the next chunk that it expects, and lost chunks are sent again. If sending a part
/// took a long time, the writes made meanwhile follow in another part, so that the log need not retain them.
/// </summary>
internal sealed class OutgoingSnapshot : IDisposable
{
    private const int ChunkBytes = 256 << 10;
    private const int ChunksUnderWayMin = 4;
    /// <summary>
    /// After sending a record or group state of at least this size, the stream waits for its acknowledgement, which
    /// frees its memory, before reading more.
    /// </summary>
    private const int LargeBytes = 8 << 20;
    /// <summary>The memory needed to read the largest possible record, which is twice the record's size.</summary>
    private const int ReadBytesMax = 40 << 20;
    /// <summary>
    /// A snapshot is sent in parts, each with the writes made while the previous part was sent. If a part took less
    /// than this time, no further part follows, and the follower catches up from the log.
    /// </summary>
    private static readonly TimeSpan PartMin = TimeSpan.FromMilliseconds(250);
    /// <summary>
    /// The maximum number of parts. Without it, a stream that is slower than the writes would never end.
    /// </summary>
    private const int PartsMax = 20;

    private readonly GroupReplica _replica;
    private IReadOnlyList<RangeSnapshot> _ranges;
    private IEnumerator<(RecordId Id, byte[] Record)> _records;
    private readonly TransferWindow _window = new(ChunksUnderWayMin);
    private readonly Queue<(SnapshotChunk Chunk, InFlightPiece Flight, MonotonicTime At)> _underWay = new();
    /// <summary>
    /// The unacknowledged chunks that must be sent again. They follow those in <see cref="_underWay"/>.
    /// </summary>
    private Queue<SnapshotChunk> _presumedLost = new();
    private readonly long _bytes;
    private GroupState? _state;
    /// <summary>The unsent bytes of a group state that is sent in pieces.</summary>
    private ReadOnlyMemory<byte> _statePieces;
    /// <summary>
    /// The size of the current part's records, minus the size of its group state if that fills at least one chunk.
    /// </summary>
    private long _surplusBytes;
    /// <summary>Whether a large record or state was read last.</summary>
    private bool _hasReadLarge;
    private ulong _next;
    private bool _done;
    private int _parts = 1;
    private MonotonicTime _partBegan;

    public OutgoingSnapshot(GroupReplica replica, ReplicaId to, NodeId node, Term term, ulong streamId,
        GroupState state, IReadOnlyList<RangeSnapshot> ranges, long bytes, MonotonicTime now)
    {
        _replica = replica;
        To = to;
        Node = node;
        Term = term;
        StreamId = streamId;
        _bytes = bytes;
        LastProgress = now;

        // The first part begins here, and Continue begins each further part.
        _state = state;
        _ranges = ranges;
        _partBegan = now;
        Index = new LogIndex(state.AppliedIndex);
        _records = Enumerate(ranges.SelectMany(range => range.Records(Revision.Zero)));
    }

    public ReplicaId To { get; }
    public NodeId Node { get; }
    public Term Term { get; }
    public ulong StreamId { get; }
    public LogIndex Index { get; private set; }
    public MonotonicTime LastProgress { get; private set; }
    public MonotonicTime LastSent { get; private set; }

    public required MemoryPressure Memory { get; init; }

    public required TransferShare Share { get; init; }

    /// <summary>
    /// Whether the current part has been read and the next part must be pinned (see <see cref="Continue"/>).
    /// </summary>
    public bool WantsMore { get; private set; }

    /// <summary>
    /// The range snapshots of the current part, ordered by range incarnation. Any thread may read them while
    /// <see cref="WantsMore"/> is true.
    /// </summary>
    public IReadOnlyList<RangeSnapshot> Ranges => _ranges;

    /// <summary>Whether another chunk is available and the window has room for it.</summary>
    public bool HasMoreToSend =>
        _window.HasRoom && (_presumedLost.Count > 0 || (!_done && !WantsMore && !AwaitsLargeChunk));

    private bool AwaitsLargeChunk => _hasReadLarge && _statePieces.IsEmpty && _underWay.Count > 0;

    /// <summary>The size of the oldest chunk in flight. One large record can make it several mebibytes.</summary>
    public long AwaitedBytes => _underWay.TryPeek(out var oldest) ? oldest.Flight.Bytes : 0;

    /// <summary>Whether the follower has received all chunks and installed the snapshot.</summary>
    public bool IsAcknowledged => _done && _underWay.Count + _presumedLost.Count == 0;

    /// <summary>Records that the follower has received all chunks before <paramref name="wanted"/>.</summary>
    /// <param name="wanted">The number of the follower's next chunk.</param>
    /// <param name="distance">See <see cref="RoundTrips.LongDistance"/>.</param>
    /// <param name="now">The current time.</param>
    public void Acknowledge(ulong wanted, TimeSpan distance, MonotonicTime now)
    {
        while (_underWay.TryPeek(out var sent) && sent.Chunk.Number < wanted)
        {
            _window.Acknowledge(_underWay.Dequeue().Flight, now - sent.At, distance);
            LastProgress = now;
        }
        while (_presumedLost.TryPeek(out var chunk) && chunk.Number < wanted)
        {
            _presumedLost.Dequeue();
            LastProgress = now;
        }
    }

    /// <exception cref="SnapshotEndedException">The pin on the ranges' history has ended.</exception>
    /// <exception cref="OutOfMemoryException">The serialized state does not fit into memory.</exception>
    public void SendMore(ITransport transport, BackgroundAdmission admission, MonotonicTime now)
    {
        while (HasMoreToSend)
        {
            var isRepeated = _presumedLost.Count > 0;
            if (!_presumedLost.TryDequeue(out var chunk))
            {
                if (Share.Delay(now) > TimeSpan.Zero)
                {
                    // The follower has acknowledged everything, so this wait must not count as a stall.
                    if (_underWay.Count == 0) LastProgress = now;
                    return;
                }
                if (now < admission.NextChunkAt(now)) return;
                chunk = ReadChunk(admission.PieceBytes(ChunkBytes, now), now);
                admission.ChargeChunk(BytesOf(chunk), now);
                Share.Charge(BytesOf(chunk), now);
            }
            _underWay.Enqueue((chunk, _window.Send(BytesOf(chunk)) with { IsRepeated = isRepeated }, now));
            if (BytesOf(chunk) >= LargeBytes) Memory.MakeRoomFor(BytesOf(chunk));
            transport.Send(Node, new PeerFrame { Chunks = { chunk } });
            LastSent = now;
        }
    }

    /// <summary>
    /// Makes <see cref="SendMore"/> start again at the first unacknowledged chunk. The window starts small again, so a
    /// follower that has only stalled is not flooded with copies.
    /// </summary>
    public void PresumeLoss()
    {
        _presumedLost = new Queue<SnapshotChunk>(_underWay.Select(sent => sent.Chunk).Concat(_presumedLost));
        _underWay.Clear();
        _window.Restart();
    }

    private static int BytesOf(SnapshotChunk chunk) =>
        (chunk.State?.CalculateSize() ?? 0) + chunk.StatePiece.Length + chunk.Records.Sum(each => each.Record.Length);

    /// <summary>Starts the next part of the stream.</summary>
    /// <param name="state">The current group state.</param>
    /// <param name="ranges">The ranges at the same applied index, each with the records that have not been sent
    /// yet.</param>
    /// <param name="now">The current time.</param>
    public void Continue(GroupState state,
        IReadOnlyList<(RangeSnapshot Range, IEnumerable<(RecordId Id, byte[] Record)> Records)> ranges,
        MonotonicTime now)
    {
        Invariant.That(WantsMore);
        Dispose();

        _ranges = [.. ranges.Select(range => range.Range)];
        _records = Enumerate(ranges.SelectMany(range => range.Records));
        _state = state;
        _partBegan = now;
        Index = new LogIndex(state.AppliedIndex);

        WantsMore = false;
        _parts++;
        Share.BeginNextRound();
    }

    private static IEnumerator<(RecordId, byte[])> Enumerate(IEnumerable<(RecordId, byte[])> records) =>
        RecordPacks.Of(records).GetEnumerator();

    private SnapshotChunk ReadChunk(int bytesMax, MonotonicTime now)
    {
        var chunk = new SnapshotChunk
        {
            GroupId = _replica.Group.Value, From = _replica.Id.Value, To = To.Value, StreamId = StreamId,
            Number = _next++, Term = Term.Value,
        };
        if (_hasReadLarge && _statePieces.IsEmpty)
        {
            _hasReadLarge = false;
            Memory.MakeRoomFor(ReadBytesMax);
        }
        if (_state is not null) BeginState(chunk, _state);
        if (!_statePieces.IsEmpty)
        {
            chunk.StatePiece = UnsafeByteOperations.UnsafeWrap(_statePieces[..Math.Min(bytesMax, _statePieces.Length)]);
            _statePieces = _statePieces.Length > bytesMax ? _statePieces[bytesMax..] : default;
        }
        else AddRecords(chunk, bytesMax, now);
        if (chunk.StateBytes >= LargeBytes || BytesOf(chunk) >= LargeBytes) _hasReadLarge = true;
        chunk.Crc = ChunkChecksum.Of(chunk);
        return chunk;
    }

    private void BeginState(SnapshotChunk chunk, GroupState state)
    {
        (chunk.State, chunk.RecordBytes, _state) = (state, _parts == 1 ? (ulong)_bytes : 0, null);
        var bytes = state.CalculateSize();
        _surplusBytes = bytes < ChunkBytes ? 0 : -bytes;
        if (bytes < ChunkBytes) return;
        if (!Memory.HasRoomToCopy(bytes))
            throw new InsufficientMemoryException(
                $"the node has no memory for a copy of the group's state of {bytes >> 20} MiB; raise its memory limit");
        chunk.State = new GroupState { GroupId = state.GroupId, AppliedIndex = state.AppliedIndex };
        (chunk.StateBytes, _statePieces) = ((ulong)bytes, state.ToByteArray());
    }

    private void AddRecords(SnapshotChunk chunk, int bytesMax, MonotonicTime now)
    {
        for (var bytes = 0; bytes < bytesMax;)
        {
            if (!_records.MoveNext())
            {
                // Each part repeats the whole group state, so another part is worthwhile only if this part's records
                // were at least as large as the state.
                WantsMore = _surplusBytes >= 0 && _parts < PartsMax && now - _partBegan >= PartMin;
                _done = chunk.Done = !WantsMore;
                break;
            }
            var (id, record) = _records.Current;
            chunk.Records.Add(
                new SnapshotRecord
                {
                    Incarnation = id.Incarnation.Value, Revision = id.Revision.Value, Sub = id.Sub,
                    Record = UnsafeByteOperations.UnsafeWrap(record),
                });
            bytes += record.Length + 32;
            _surplusBytes += record.Length;
        }
    }

    public void Dispose()
    {
        _records.Dispose();
        foreach (var range in _ranges) range.Dispose();
    }
}
