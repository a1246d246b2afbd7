namespace KvStore.Cli.Etcd;

/// <summary>Which of the revisions before its start a migration copies.</summary>
internal enum HistoryToCopy
{
    /// <summary>All that etcd has not compacted, so that every watch that etcd could resume can be resumed.</summary>
    All,

    /// <summary>As <see cref="All"/>, but a history whose replay would stall the writes of etcd is refused.</summary>
    AllIfShort,
    None,
}
