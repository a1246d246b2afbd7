namespace KvStore.Raft;

/// <summary>
/// Tracks the configuration at each log index. A change takes effect as soon as its entry is appended, even before it
/// is committed (Raft dissertation §4.1), and is rolled back if the entry is truncated. See
/// docs/internals/decisions/consensus.md.
/// </summary>
internal sealed class ConfigurationHistory(LogIndex start, Configuration configuration)
{
    /// <summary>
    /// The changes in ascending index order. The list is never empty, because its first element is the configuration at
    /// the start of the log.
    /// </summary>
    private readonly List<(LogIndex Index, Configuration Configuration)> _changes = [(start, configuration)];

    public Configuration Latest => _changes[^1].Configuration;

    /// <summary>The index of the entry that introduced <see cref="Latest"/>.</summary>
    public LogIndex LatestIndex => _changes[^1].Index;

    public Configuration At(LogIndex index) => ChangeAt(index).Configuration;

    /// <summary>
    /// Returns the index at which the configuration that <see cref="At"/> returns took effect. After a restart, the
    /// result may be later: the index at which the log starts.
    /// </summary>
    public LogIndex IndexAt(LogIndex index) => ChangeAt(index).Index;

    private (LogIndex Index, Configuration Configuration) ChangeAt(LogIndex index)
    {
        var i = _changes.Count - 1;
        while (i > 0 && _changes[i].Index > index) i--;
        return _changes[i];
    }

    /// <summary>
    /// Whether the replica is a voter in the configuration at <paramref name="from"/> or in any later configuration.
    /// </summary>
    public bool HasVoter(ReplicaId replica, LogIndex from)
    {
        for (var i = _changes.Count - 1; i >= 0; i--)
        {
            if (_changes[i].Configuration.IsVoter(replica)) return true;
            if (_changes[i].Index <= from) return false;
        }
        return false;
    }

    /// <summary>
    /// Returns the index of the newest configuration that contains the replica, or null if there is none.
    /// </summary>
    public LogIndex? NewestWith(ReplicaId replica)
    {
        for (var i = _changes.Count - 1; i >= 0; i--)
            if (_changes[i].Configuration.Contains(replica)) return _changes[i].Index;
        return null;
    }

    /// <summary>
    /// Records a configuration entry that was appended to the log. The entry contains the whole configuration, so a
    /// replica that joins later does not need the earlier changes.
    /// </summary>
    public void Append(Entry entry)
    {
        Invariant.That(entry.Index > LatestIndex);
        _changes.Add((entry.Index, Configuration.Decode(entry.Payload.Span)));
    }

    /// <summary>Rolls back the changes at and after <paramref name="from"/>.</summary>
    public bool TruncateFrom(LogIndex from)
    {
        var before = _changes.Count;
        while (_changes.Count > 1 && _changes[^1].Index >= from) _changes.RemoveAt(_changes.Count - 1);
        return _changes.Count != before;
    }

    /// <summary>Discards the configurations that were superseded at or before <paramref name="index"/>.</summary>
    public void Compact(LogIndex index)
    {
        while (_changes.Count > 1 && _changes[1].Index <= index) _changes.RemoveAt(0);
    }

    public void Reset(LogIndex index, Configuration configuration)
    {
        _changes.Clear();
        _changes.Add((index, configuration));
    }
}
