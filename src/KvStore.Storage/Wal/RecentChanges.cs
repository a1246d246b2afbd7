using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// Tracks the logs that the newest batches have changed. Each batch begins with a Seal record that lists their ends,
/// so that recovery knows what a corrupt batch held even if the node crashes before <see cref="LogEnds"/> is due again.
/// Only the WAL writer uses this class.
/// </summary>
internal sealed class RecentChanges(SortedDictionary<GroupId, GroupLogIndex> groups)
{
    /// <summary>The list is longer only if the newest batch alone has changed more logs.</summary>
    private const int ListedMax = 32;

    /// <summary>Each listed log with the last batch that changed it, oldest first.</summary>
    private readonly List<(LogEnd End, ulong Batch)> _listed = [];
    private readonly HashSet<GroupId> _pending = [];

    /// <summary>The batches after this one have changed no log that is not listed.</summary>
    public ulong Since { get; set; }

    /// <summary>
    /// Notes that the batch which is being written has a record of the group. A repeated log end counts too, because
    /// it may become the only copy of its entry.
    /// </summary>
    public void Note(GroupId group) => _pending.Add(group);

    /// <summary>Lists the noted logs. Call it after the batch was synced and applied to the logs.</summary>
    public void Commit(ulong batch)
    {
        int older = 0;
        for (int i = 0; i < _listed.Count; i++)
            if (!_pending.Contains(_listed[i].End.Group)) _listed[older++] = _listed[i];
        _listed.RemoveRange(older, _listed.Count - older);

        foreach (GroupId group in _pending) _listed.Add((EndOf(group), batch));
        _pending.Clear();

        int dropped = Math.Min(older, _listed.Count - ListedMax);
        if (dropped <= 0) return;
        Since = _listed[dropped - 1].Batch;
        _listed.RemoveRange(0, dropped);
    }

    /// <summary>Adds the Seal record to a batch that has just begun.</summary>
    public void AddTo(BatchEncoder encoder)
    {
        encoder.BeginSeal(Since, _listed.Count);
        foreach ((LogEnd end, _) in _listed) encoder.AddLogEnd(end);
    }

    private LogEnd EndOf(GroupId group) => groups.GetValueOrDefault(group) is { IsEndUnknown: false } log
        ? new LogEnd(group, log.LastIndex, log.LastTerm) : new LogEnd(group, LogIndex.None, Term.None);
}
