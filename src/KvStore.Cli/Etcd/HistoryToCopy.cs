namespace KvStore.Cli.Etcd;

/// <summary>Selects how much of etcd's existing history a migration copies.</summary>
internal enum HistoryToCopy
{
    /// <summary>All uncompacted revisions, so that any watch that could resume on etcd can also resume here.</summary>
    All,

    /// <summary>
    /// Like <see cref="All"/>, but fails if the history is so long that reading it would stall etcd's writes.
    /// </summary>
    AllIfShort,
    None,
}
