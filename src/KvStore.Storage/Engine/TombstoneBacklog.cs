using System.Buffers.Binary;

namespace KvStore.Storage.Engine;

/// <summary>
/// The tombstones of deleted intervals that are in the index but not yet in the record store. Readers do not notice the
/// delay, because they build tombstones from the index (<see cref="JournalRecords"/>). A checkpoint includes all
/// pending tombstones. If a crash loses them before that, replaying the Raft log deletes the interval again. The
/// backlog has its own copy of the keys, so compactions and splits do not affect it. Only the thread that writes the
/// store may use it.
/// </summary>
/// <remarks>
/// A delete that returns previous values, or that overlaps another delete of its transaction, is applied key by key.
/// </remarks>
public sealed class TombstoneBacklog
{
    /// <summary>The number of tombstones that one step writes. A step takes less than a millisecond.</summary>
    public const int StepRecords = 512;

    private const int FirstRunBytes = 256, RunBytes = 32 << 10, BufferBytes = 8 << 10;

    private readonly IRecordStore _records;
    private readonly Queue<Run> _runs = new();
    private readonly byte[] _buffer = new byte[BufferBytes];
    /// <summary>The last of <see cref="_runs"/>, or null if there is none.</summary>
    private Run? _newest;

    internal TombstoneBacklog(IRecordStore records) => _records = records;

    public bool IsEmpty => _newest is null;

    internal void Add(in RecordId id, ReadOnlySpan<byte> key)
    {
        int bytes = sizeof(int) + key.Length;
        bool continues = _newest is not null && _newest.End == id;
        if (!continues || _newest!.Room < bytes)
            _runs.Enqueue(_newest = new Run(id, Math.Max(bytes, continues ? RunBytes : FirstRunBytes)));
        _newest.Add(key);
    }

    /// <summary>Appends the oldest tombstones to the record store.</summary>
    public void Write(long recordsMax)
    {
        while (recordsMax-- > 0 && _runs.TryPeek(out var run))
        {
            var id = run.First;
            var key = run.Take();
            int length = StoredRecord.BytesOf(key.Length, 0);
            var record = (length <= BufferBytes ? _buffer : new byte[length]).AsSpan(0, length);
            StoredRecord.Write(record, id, new KeyState(default, id.Revision, 0, 0), RecordKind.Tombstone, key, [], 0);
            _records.Append(id, record);
            if (run.First == run.End) _runs.Dequeue();
        }
        if (_runs.Count == 0) _newest = null;
    }

    /// <summary>The keys of tombstones with consecutive ids, each preceded by its length.</summary>
    private sealed class Run(RecordId first, int bytes)
    {
        private readonly byte[] _keys = GC.AllocateUninitializedArray<byte>(bytes);
        private int _taken, _added;

        public RecordId First { get; private set; } = first;

        /// <summary>The id that follows the last tombstone.</summary>
        public RecordId End { get; private set; } = first;

        public int Room => _keys.Length - _added;

        public void Add(ReadOnlySpan<byte> key)
        {
            BinaryPrimitives.WriteInt32LittleEndian(_keys.AsSpan(_added), key.Length);
            key.CopyTo(_keys.AsSpan(_added + sizeof(int)));
            _added += sizeof(int) + key.Length;
            End = After(End);
        }

        public ReadOnlySpan<byte> Take()
        {
            int length = BinaryPrimitives.ReadInt32LittleEndian(_keys.AsSpan(_taken));
            _taken += sizeof(int) + length;
            First = After(First);
            return _keys.AsSpan(_taken - length, length);
        }

        private static RecordId After(in RecordId id) => new(id.Incarnation, id.Revision, id.Sub + 1);
    }
}
