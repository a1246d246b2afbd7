using System.Buffers;
using System.Globalization;
using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.Node.Snapshots;

/// <summary>A Raft snapshot that is being received. Its chunks are written in order into a new store.</summary>
internal sealed class IncomingSnapshot : IDisposable
{
    /// <summary>The memory of a key in the expiry index, in addition to its length.</summary>
    private const int ExpiringKeyBytes = 96;

    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(10);
    private readonly SnapshotInstall _install;
    private readonly long _bytesExpected;
    /// <summary>The id of the newest record of each range.</summary>
    private readonly Dictionary<RangeIncarnation, RecordId> _newest = [];
    /// <summary>The range that has received the last record. A part sends the records of one range together.</summary>
    private RangeStore? _filling;
    /// <summary>The received pieces of the state, or null if the state is complete.</summary>
    private List<ByteString>? _pieces;
    private long _stateBytes, _missingStateBytes;
    /// <summary>The records with a TTL or a lease, whose keys the state machine will hold in memory.</summary>
    private long _heldKeys, _heldKeyBytes, _leasedKeys;
    private long _bytes;
    private MonotonicTime _loggedAt;

    public IncomingSnapshot(SnapshotChunk first, NodeId node, SnapshotInstall install, MonotonicTime now) =>
        (LastChunk, Node, _install, State, LastChunkAt, _loggedAt, _bytesExpected) = (first, node, install, first.State,
            now, now, (long)first.RecordBytes);

    /// <summary>
    /// The most recent group state in the snapshot stream. A large state arrives in pieces, and until all of them have
    /// arrived, this value has only the group id and the applied index.
    /// </summary>
    public GroupState State { get; private set; }
    public NodeId Node { get; }
    public SnapshotChunk LastChunk { get; private set; }
    public MonotonicTime LastChunkAt { get; private set; }

    /// <summary>The number of the next chunk.</summary>
    public ulong Expected { get; private set; }

    /// <summary>Whether the snapshot is complete and is being installed as the replica's state.</summary>
    public bool IsInstalling { get; set; }

    public GroupStore Store => _install.Store;
    public ulong StreamId => LastChunk.StreamId;
    public ReplicaId From => new(LastChunk.From);
    public Term Term => new(LastChunk.Term);
    public LogIndex Index => new(State.AppliedIndex);

    /// <summary>The announced record bytes that have not arrived yet.</summary>
    public long BytesLeft => Math.Max(0, _bytesExpected - _bytes);

    /// <summary>Stores the next chunk. Returns true if it was the last chunk.</summary>
    public bool Add(SnapshotChunk chunk, MonotonicTime now)
    {
        Invariant.That(chunk.Number == Expected);
        AddState(chunk);
        var holdsKeys = State.Leases.Count > 0 || State.Ranges.Any(range => range.ExpiringKeys > 0);
        foreach (var pack in chunk.Records) AddRecords(pack, holdsKeys);
        if (chunk.Done)
        {
            CheckRevisions();
            foreach (var range in _install.Store.Ranges) range.EndRestore();
        }
        (LastChunk, LastChunkAt) = (chunk, now);
        Expected++;
        return chunk.Done;
    }

    /// <summary>
    /// Estimates the further memory that the installation needs at once, from the chunks that have arrived so far.
    /// </summary>
    /// <param name="replaced">The current state machine, whose expiry index is freed first.</param>
    public long InstallBytes(GroupStateMachine? replaced)
    {
        var keyBytes = _heldKeyBytes / Math.Max(1, _heldKeys);
        var expiring = State.Ranges.Sum(range => (double)range.ExpiringKeys) - (replaced?.Expiries.Count ?? 0);
        // Cap the count of leased records at the number of keys, because the records also include old versions of keys.
        var leased = Math.Min(_leasedKeys, _install.Store.Ranges.Sum(range => range.Keys));
        return (long)((_pieces is null ? 0 : _stateBytes) + Math.Max(0, expiring) * (ExpiringKeyBytes + keyBytes)
            + State.Leases.Count * LeaseLimits.LeaseBytes + leased * (LeaseLimits.KeyBytes + keyBytes));
    }

    /// <summary>
    /// The temporary memory that the group state needs. That is one serialized copy (the received pieces, or later the
    /// copy for the checkpoint), plus the parsed state if some pieces have not arrived yet.
    /// </summary>
    public long CopyBytes => (_pieces is null ? 1 : 2) * _stateBytes;

    public long StateBytes => _stateBytes;

    /// <summary>A description of the progress, for operators.</summary>
    public string Progress => _bytesExpected == 0 || _bytes >= _bytesExpected
        ? string.Create(CultureInfo.InvariantCulture, $"{_bytes >> 20} MiB from node {Node}")
        : string.Create(CultureInfo.InvariantCulture,
            $"{100 * _bytes / _bytesExpected} % of {(_bytesExpected >> 20) + 1} MiB from node {Node}");

    /// <summary>Returns true when it is time to log <see cref="Progress"/> again.</summary>
    public bool IsLogDue(MonotonicTime now)
    {
        if (now - _loggedAt < LogInterval) return false;
        _loggedAt = now;
        return true;
    }

    /// <summary>
    /// Durably makes the received store the group's current store. The old store must already be closed.
    /// </summary>
    public GroupStore Commit()
    {
        var incarnations = State.Ranges.Select(range => new RangeIncarnation(range.Incarnation)).ToHashSet();
        foreach (var dropped in _install.Store.Ranges.Where(range => !incarnations.Contains(range.Incarnation))
            .ToList())
            _install.Store.DropRange(dropped.Incarnation);
        foreach (var range in State.Ranges)
        {
            var store = _install.Store.FindRange(new RangeIncarnation(range.Incarnation))!;
            store.Publish(new Revision(range.Revision));
            store.Compact(new Revision(range.CompactRevision));
        }
        return _install.Commit(State.CalculateSize(), to => State.WriteTo(to));
    }

    /// <summary>Stores one record, or several that are concatenated (see <see cref="RecordPacks"/>).</summary>
    private void AddRecords(SnapshotRecord pack, bool holdsKeys)
    {
        var id = new RecordId(new RangeIncarnation(pack.Incarnation), new Revision(pack.Revision), pack.Sub);
        var range = _install.Store.FindRange(id.Incarnation)
            ?? throw new InvalidDataException(
                $"a snapshot record belongs to range incarnation {pack.Incarnation}, which the snapshot's state does "
                + "not list");
        // Complete the previous range now, so that the remaining work of all ranges does not pile up at the end.
        if (range != _filling) _filling?.EndRestore();
        _filling = range;
        if (_newest.TryGetValue(id.Incarnation, out var newest)) CheckOrder(newest, id);
        var rest = pack.Record.Span;
        if (id.Revision > range.CompactRevision) range.TouchKeysOf(rest);
        while (true)
        {
            var record = StoredRecord.FirstOf(rest);
            range.Restore(id, record);
            if (holdsKeys) CountHeldKey(StoredRecord.Parse(record, id));
            rest = rest[record.Length..];
            if (rest.IsEmpty) break;
            var next = StoredRecord.IdIn(id.Incarnation, rest);
            CheckOrder(id, next);
            id = next;
        }
        _newest[id.Incarnation] = id;
        _bytes += pack.Record.Length;
    }

    private void AddState(SnapshotChunk chunk)
    {
        if (chunk.State is { } newer)
        {
            if (_pieces is not null || chunk.StateBytes > (ulong)Array.MaxLength) throw InvalidPieces();
            (State, _missingStateBytes) = (newer, (long)chunk.StateBytes);
            _stateBytes = _missingStateBytes + newer.CalculateSize();
            if (_missingStateBytes > 0) _pieces = [];
        }
        _pieces?.Add(chunk.StatePiece);
        _missingStateBytes -= chunk.StatePiece.Length;
        if (_missingStateBytes < 0 || (_missingStateBytes > 0 && chunk.Done)) throw InvalidPieces();
        if (_pieces is not null && _missingStateBytes == 0) (State, _pieces) = (Join(_pieces), null);
        CreateRanges();
    }

    private GroupState Join(List<ByteString> pieces)
    {
        var first = new Segment(default, previous: null);
        var last = pieces.Aggregate(first, (previous, piece) => new Segment(piece.Memory, previous));
        try
        {
            var state = GroupState.Parser.ParseFrom(new ReadOnlySequence<byte>(first, 0, last, last.Memory.Length));
            return state.AppliedIndex == State.AppliedIndex ? state : throw InvalidPieces();
        }
        catch (InvalidProtocolBufferException)
        {
            throw InvalidPieces();
        }
    }

    private static InvalidDataException InvalidPieces() =>
        new("the pieces of the snapshot's state do not form the announced state");

    private void CountHeldKey(StoredRecord record)
    {
        if ((record.Lease | record.Deadline) == 0) return;
        (_heldKeys, _heldKeyBytes) = (_heldKeys + 1, _heldKeyBytes + record.Key.Length);
        if (record.Lease != 0) _leasedKeys++;
    }

    /// <summary>
    /// Validates the order of records. The store asserts that order, and data from a peer must not trigger an
    /// assertion.
    /// </summary>
    private static void CheckOrder(in RecordId previous, in RecordId id)
    {
        if (id.Revision < previous.Revision || (id.Revision == previous.Revision && id.Sub <= previous.Sub))
            throw new InvalidDataException(
                $"the snapshot's records are out of order: record {id.Sub} of revision {id.Revision} follows "
                + $"record {previous.Sub} of revision {previous.Revision}");
    }

    /// <summary>
    /// Validates the ranges' revisions against the received records. It runs before the old store is closed, while the
    /// snapshot can still be refused.
    /// </summary>
    private void CheckRevisions()
    {
        if (State.Ranges.DistinctBy(range => range.Incarnation).Count() != State.Ranges.Count)
            throw new InvalidDataException("the snapshot's state lists a range twice");
        foreach (var range in State.Ranges)
        {
            var needed = Math.Max(range.CompactRevision,
                _newest.GetValueOrDefault(new RangeIncarnation(range.Incarnation)).Revision.Value);
            if (needed > range.Revision)
                throw new InvalidDataException(
                    $"the snapshot's state ends a range at revision {range.Revision}, but its records or its compacted "
                    + $"history reach revision {needed}");
        }
    }

    private void CreateRanges()
    {
        foreach (var range in State.Ranges)
            if (_install.Store.FindRange(new RangeIncarnation(range.Incarnation)) is null)
                _install.Store.CreateRange(
                    RangeDescription.New(new RangeIncarnation(range.Incarnation)) with
                    {
                        CompactRevision = new Revision(range.CompactRevision),
                    }).BeginRestore();
    }

    public void Dispose() => _install.Dispose();

    private sealed class Segment : ReadOnlySequenceSegment<byte>
    {
        public Segment(ReadOnlyMemory<byte> bytes, Segment? previous)
        {
            Memory = bytes;
            if (previous is not null)
                (RunningIndex, previous.Next) = (previous.RunningIndex + previous.Memory.Length, this);
        }
    }
}
