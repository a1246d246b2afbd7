using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// The terms and configuration changes of one group's entries, collected during recovery so that applied entries need
/// not be read again. Compactions and resets do not remove obsolete data from it. Callers therefore query it only from
/// the log's first index on, and never for an empty log.
/// </summary>
internal sealed class RecoveredLogSummary
{
    private readonly List<(LogIndex First, Term Term)> _terms = [];
    private readonly List<LogIndex> _configurationChanges = [];

    public Term LastTerm => _terms[^1].Term;

    /// <summary>Adds an entry, which replaces all entries at and after its index.</summary>
    public void Append(LogIndex index, Term term, EntryKind kind)
    {
        while (_terms.Count > 0 && _terms[^1].First >= index) _terms.RemoveAt(_terms.Count - 1);
        while (_configurationChanges.Count > 0 && _configurationChanges[^1] >= index)
            _configurationChanges.RemoveAt(_configurationChanges.Count - 1);
        if (_terms.Count == 0 || _terms[^1].Term != term) _terms.Add((index, term));
        if (kind == EntryKind.ConfigurationChange) _configurationChanges.Add(index);
    }

    public IReadOnlyList<(LogIndex First, Term Term)> TermsFrom(LogIndex first) =>
        [.. _terms.Where((_, i) => i + 1 == _terms.Count || _terms[i + 1].First > first)];

    public IReadOnlyList<LogIndex> ConfigurationChangesFrom(LogIndex first) =>
        [.. _configurationChanges.Where(index => index >= first)];
}
