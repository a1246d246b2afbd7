using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// Finds the groups that keep old segments alive for a few entries, so that a restart need not read those segments.
/// The WAL is divided into periods. A group is quiet if it wrote at most a quarter as much as the busiest group in the
/// last period. Its entries are old if they precede that period and every entry that the other groups retain.
/// </summary>
public sealed class QuietGroups
{
    /// <summary>A quiet group takes at most one extra checkpoint per period.</summary>
    private const int PeriodsPerTarget = 12, PeriodSegmentsMin = 2;
    private const int QuietPart = 4;

    private readonly SortedDictionary<GroupId, GroupLogIndex> _groups;
    private readonly Lock _gate;
    private readonly uint _periodSegments;
    private readonly Queue<GroupId> _due = new();
    /// <summary>The entries in the segments below this id are old. Guarded by the WAL's lock.</summary>
    private uint _oldBelow;

    internal QuietGroups(SortedDictionary<GroupId, GroupLogIndex> groups, Lock gate, WalOptions options)
    {
        (_groups, _gate) = (groups, gate);
        _periodSegments =
            (uint)Math.Max(PeriodSegmentsMin, options.TargetBytes / PeriodsPerTarget / options.SegmentBytes);
    }

    /// <summary>
    /// Takes a group that has old entries and should checkpoint. Only the WAL writer may call this method.
    /// </summary>
    public bool TryTakeDue(out GroupId group) => _due.TryDequeue(out group);

    /// <summary>
    /// Returns the group's last old entry, or None. Unlike <see cref="Wal.IndexToForget"/>, it is only advice: a
    /// leader keeps the entries that a follower lacks. Thread-safe.
    /// </summary>
    public LogIndex IndexToRelease(GroupId group)
    {
        lock (_gate)
            return _groups.TryGetValue(group, out GroupLogIndex? log) ? log.LastBelow(_oldBelow) : LogIndex.None;
    }

    /// <summary>The WAL writer calls this method with the WAL's lock held.</summary>
    internal void SegmentStarted(uint segment)
    {
        if (segment % _periodSegments != 0 || _groups.Count == 0) return;
        long most = _groups.Values.Max(log => log.PeriodBytes);
        _oldBelow = _groups.Values.Where(log => !log.IsEmpty && QuietPart * log.PeriodBytes > most)
            .Select(log => log.FirstSegment).Append(segment - _periodSegments).Min();
        _due.Clear();
        foreach (GroupLogIndex log in _groups.Values)
        {
            log.PeriodBytes = 0;
            if (!log.IsEmpty && log.FirstSegment < _oldBelow) _due.Enqueue(log.Group);
        }
    }
}
