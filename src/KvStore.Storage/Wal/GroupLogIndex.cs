using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>The location of each live entry of one group, stored in an array to avoid an object per entry.</summary>
internal sealed class GroupLogIndex(GroupId group)
{
    /// <summary>
    /// The compaction point of a log that was given up. No checkpoint reaches it, so no release starts its replica.
    /// </summary>
    public static readonly LogIndex Lost = new(1UL << 62);

    private const int CapacityMin = 16;

    /// <summary>
    /// The locations of the entries [first, first + count), starting at <see cref="_head"/>. Their segment ids never
    /// decrease.
    /// </summary>
    private EntryLocation[] _locations = [];
    private int _head;
    private int _count;
    private ulong _first;
    private Term _lastTerm;
    /// <summary>The last index of an empty log whose entries were all lost, or else None.</summary>
    private LogIndex _lostLast;
    private List<GroupLogIndex>? _fragments;

    public GroupId Group => group;
    public LogIndex CompactedIndex { get; private set; }
    public Term CompactedTerm { get; private set; }
    public bool IsEmpty => _count == 0;
    public LogIndex FirstIndex => _count == 0 ? LastIndex.Next : new LogIndex(_first);
    public LogIndex LastIndex =>
        _count == 0 ? LogIndex.Max(CompactedIndex, _lostLast) : new LogIndex(_first + (ulong)_count - 1);
    public Term LastTerm => _count == 0 && _lostLast <= CompactedIndex ? CompactedTerm : _lastTerm;
    /// <summary>The segment of the first live entry. This group needs no older segment.</summary>
    public uint FirstSegment => _locations[_head].Segment;
    /// <summary>The size of the entries appended in the current period of <see cref="QuietGroups"/>.</summary>
    public long PeriodBytes { get; set; }

    /// <summary>Whether a hole in the WAL may have held entries that follow or replace the known ones.</summary>
    public bool IsEndUnknown { get; set; }
    public bool HasGap => FirstIndex > CompactedIndex.Next;
    public bool IsIncomplete => IsEndUnknown || HasGap;

    /// <summary>
    /// Runs of entries from before a hole, which may have replaced them. Each was once a part of this log. Their
    /// segments are kept only while the log is incomplete.
    /// </summary>
    public IReadOnlyList<GroupLogIndex> Fragments => IsIncomplete ? _fragments ?? [] : [];

    public EntryLocation this[LogIndex index]
    {
        get
        {
            Invariant.That(_count > 0 && index.Value >= _first && index.Value - _first < (ulong)_count);
            return _locations[_head + (int)(index.Value - _first)];
        }
    }

    /// <summary>
    /// Returns the last live entry that is stored in a segment below the given one, or None if there is no such entry.
    /// </summary>
    public LogIndex LastBelow(uint segment)
    {
        int low = 0, high = _count;
        while (low < high)
        {
            int middle = (low + high) / 2;
            if (_locations[_head + middle].Segment < segment) low = middle + 1;
            else high = middle;
        }
        return low == 0 ? LogIndex.None : new LogIndex(_first + (ulong)low - 1);
    }

    /// <summary>
    /// Adds an entry, which replaces all entries at and after its index. During recovery, the index may leave a gap.
    /// The missing entries were then in a recycled segment, and a later Compacted record covers them.
    /// </summary>
    public void Append(LogIndex index, Term term, EntryLocation location)
    {
        if (_count == 0 || index.Value < _first || index.Value > _first + (ulong)_count)
        {
            _head = _count = 0;
            _first = index.Value;
        }
        _count = (int)(index.Value - _first);
        if (_head + _count == _locations.Length) MakeRoom();
        Invariant.That(_count == 0 || _locations[_head + _count - 1].Segment <= location.Segment);
        _locations[_head + _count] = location;
        _count++;
        _lastTerm = term;
        _lostLast = LogIndex.None;
        PeriodBytes += location.Bytes;
    }

    public void Compact(LogIndex index, Term term)
    {
        if (index <= CompactedIndex) return;
        CompactedIndex = index;
        CompactedTerm = term;
        if (index == Lost) IsEndUnknown = false;
        if (_count == 0 || index.Value < _first) return;
        int gone = (int)Math.Min((ulong)_count, index.Value - _first + 1);
        _head += gone;
        _count -= gone;
        _first += (ulong)gone;
        if (_count == 0) _head = 0;
    }

    public void Reset(LogIndex index, Term term)
    {
        _head = _count = 0;
        _lostLast = LogIndex.None;
        CompactedIndex = index;
        CompactedTerm = term;
    }

    /// <summary>Sets the entries aside, and leaves a gap from the compaction point up to the true end.</summary>
    public void LoseEntriesThrough(LogEnd end)
    {
        KeepAsFragment();
        _head = _count = 0;
        _lostLast = end.Index;
        _lastTerm = end.Term;
    }

    /// <summary>Adds the current entries to <see cref="Fragments"/>.</summary>
    public void KeepAsFragment()
    {
        if (IsEmpty) return;

        EntryLocation[] locations = _locations[_head..(_head + _count)];
        (_fragments ??= []).Add(new GroupLogIndex(group) { _locations = locations, _count = _count, _first = _first });
    }

    private void MakeRoom()
    {
        EntryLocation[] target = _head > _locations.Length / 2
            ? _locations : new EntryLocation[Math.Max(CapacityMin, _locations.Length * 2)];
        Array.Copy(_locations, _head, target, 0, _count);
        _locations = target;
        _head = 0;
    }
}
