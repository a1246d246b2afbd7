using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// Tracks which logs the holes of a WAL may have changed, and what the later batches state about their ends. A log
/// stays unconfirmed until its replayed entries provably end where the true log ends.
/// </summary>
internal sealed class UnconfirmedLogs
{
    private readonly List<Hole> _holes = [];
    /// <summary>For each group, the number of holes that precede the last confirmation of its log.</summary>
    private readonly Dictionary<GroupId, int> _confirmed = [];
    /// <summary>The newest end that a Seal record states for each log, and the number of holes before it.</summary>
    private readonly Dictionary<GroupId, (LogEnd End, int Holes)> _stated = [];

    public bool HasHoles => _holes.Count > 0;

    /// <param name="after">The last intact batch before the hole, or 0 if there is none.</param>
    public void AddHole(ulong after) => _holes.Add(new Hole(after));

    public bool Contains(GroupId group) => MayHaveChanged(group, _confirmed.GetValueOrDefault(group));

    /// <summary>Returns whether the log was unconfirmed until now.</summary>
    public bool Confirm(GroupId group)
    {
        if (!Contains(group)) return false;

        _confirmed[group] = _holes.Count;
        return true;
    }

    /// <summary>Notes that the batches after <paramref name="since"/> have changed only the listed logs.</summary>
    public void AddSeal(ulong since, List<LogEnd> listed)
    {
        foreach (Hole hole in _holes.Where(hole => hole.After >= since))
            hole.Changed ??= [.. listed.Select(end => end.Group)];
        foreach (LogEnd end in listed.Where(end => end.IsKnown)) _stated[end.Group] = (end, _holes.Count);
    }

    /// <summary>Returns the stated end of an unconfirmed log, unless a later hole may have changed it.</summary>
    public LogEnd? FindEnd(GroupId group) =>
        _stated.TryGetValue(group, out var stated) && !MayHaveChanged(group, stated.Holes) ? stated.End : null;

    private bool MayHaveChanged(GroupId group, int firstHole)
    {
        for (int i = firstHole; i < _holes.Count; i++)
            if (_holes[i].Changed?.Contains(group) != false) return true;
        return false;
    }

    private sealed record Hole(ulong After)
    {
        /// <summary>The only logs that the hole can have changed, or null if it may have changed any log.</summary>
        public HashSet<GroupId>? Changed { get; set; }
    }
}
