using KvStore.Raft;
using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Engine;

/// <summary>
/// Reads the writes of a range for watches, page by page, ordered by revision and sub-revision. Keys come from the
/// index, and records are read only on request. The cursor pins all writes after its position. Only one thread at a
/// time may use it. Its read methods throw <see cref="SnapshotEndedException"/> if the range was split or dropped.
/// </summary>
public sealed class WriteCursor : IDisposable
{
    /// <summary>The maximum number of writes in a page.</summary>
    public const int PageWritesMax = Leaf.Capacity;

    private readonly IRecordStore _records;
    private readonly RangeIndex _index;
    private readonly RangeDescription _description;
    private readonly Pin _pin;
    private readonly IndexPage _page = new();
    /// <summary>A journal position at or before the first write after <see cref="Position"/>.</summary>
    private JournalPosition _anchor;
    private JournalPosition _pageStart;
    private JournalPosition _next;
    /// <summary>
    /// The revision of the last write that was read into a page. It is at least <see cref="Position"/>.
    /// </summary>
    private Revision _read;

    internal WriteCursor(IRecordStore records, RangeIndex index, RangeDescription description, Pin pin,
        JournalPosition place)
    {
        (_records, _index, _description, _pin) = (records, index, description, pin);
        _anchor = _pageStart = _next = place;
        _read = Position = pin.Revision;
    }

    /// <summary>The revision after which all writes can be read.</summary>
    public Revision Position { get; private set; }

    public bool HasEnded => _pin.HasEnded;

    /// <summary>The number of writes in the current page.</summary>
    public int Count => _page.Count;

    public ReadOnlySpan<byte> Key(int i) => _page.Key(i);
    public Revision Revision(int i) => new(_page[i].Modified);
    public bool IsTombstone(int i) => _page[i].IsTombstone;

    /// <summary>
    /// Fills the page with the next writes up to a published revision. The writes of one revision may span several
    /// pages.
    /// </summary>
    /// <returns>True if the page is full, so more writes up to that revision may follow.</returns>
    public bool ReadPage(Revision through)
    {
        _pageStart = _next;
        var more = _index.Resident.ReadJournal(ref _next, Position, through, _page);
        ThrowIfEnded();
        if (_page.Count > 0) _read = Revision(_page.Count - 1);
        return more;
    }

    /// <summary>Reads the records of selected writes of the page in one batch.</summary>
    /// <param name="writes">The positions of the writes in the page.</param>
    /// <param name="values">Receives one entry per write. The entry of a deleted key has no value.</param>
    /// <param name="largeMax">The read stops after this many of the records that are stored in pieces.</param>
    /// <returns>The number of writes that were read.</returns>
    /// <exception cref="RecordCorruptException">A record is corrupt.</exception>
    public int Read(ReadOnlySpan<int> writes, Span<KeyValue> values, int largeMax = int.MaxValue)
    {
        var records = JournalRecords.Read(_records.ReadManySmall, _description, _page, writes);
        ThrowIfEnded();
        for (int i = 0; i < writes.Length; i++)
        {
            var id = IdOf(_page[writes[i]]);
            values[i] = RangeStore.Read(records[i] ?? ReadAlone(id), id, _page.Key(writes[i]));
            if (records[i] is null && --largeMax == 0) return i + 1;
        }
        return writes.Length;
    }

    /// <summary>
    /// Reads the value that a write's key had before the write's revision. Returns false if the key did not exist.
    /// </summary>
    /// <exception cref="RecordCorruptException">The record is corrupt.</exception>
    public bool TryReadPrevious(int write, out KeyValue value)
    {
        value = default;
        var key = _page.Key(write);
        var isFound = _index.TryFind(key, new Revision(_page[write].Modified - 1), out var version);

        // A split hides keys and drops pinned history, so the lookup proves nothing unless the pin still holds.
        ThrowIfEnded();
        if (!isFound || version.IsTombstone) return false;

        var id = IdOf(version);
        value = RangeStore.Read(ReadAlone(id), id, key);
        return true;
    }

    /// <summary>
    /// Advances the position, so that history at or before it may be dropped. The next page is not affected.
    /// </summary>
    /// <param name="revision">The last revision that the caller has processed. Only the current page may contain later
    /// writes.</param>
    public void MoveTo(Revision revision)
    {
        Invariant.That(revision >= Position, "a cursor moves forward");
        _anchor = revision >= _read ? _next : _pageStart;
        Position = revision;
        _pin.MoveTo(revision);
    }

    /// <summary>Restarts reading at <see cref="Position"/>, so the writes after it are returned again.</summary>
    public void Rewind()
    {
        (_next, _read) = (_anchor, Position);
        _page.Clear();
    }

    /// <summary>
    /// Creates an independent cursor that starts at <see cref="Position"/>, even if that revision has been compacted
    /// since. Returns null if this cursor has been released.
    /// </summary>
    public WriteCursor? Fork() =>
        _pin.Fork() is { } pin ? new WriteCursor(_records, _index, _description, pin, _anchor) : null;

    public void Dispose() => _pin.Release();

    private RecordId IdOf(in VersionSlot version) => _description.IdOf(version);

    private byte[] ReadAlone(in RecordId id)
    {
        var isFound = _records.TryRead(id, out var record);
        ThrowIfEnded();
        return isFound ? record : throw RangeStore.Missing(id);
    }

    private void ThrowIfEnded()
    {
        if (_pin.HasEnded) throw new SnapshotEndedException(Position);
    }
}
