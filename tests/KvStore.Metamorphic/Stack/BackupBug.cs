namespace KvStore.Metamorphic.Stack;

/// <summary>
/// Bugs known from other systems, injected between kvctl and its storage or cluster to verify that the checks detect
/// them.
/// </summary>
public enum BackupBug
{
    None,
    /// <summary>Files reach the storage after the manifest that names them.</summary>
    ManifestBeforeFiles,
    /// <summary>
    /// After a leader change, a read of the history returns only the newest write and skips the earlier writes.
    /// </summary>
    GapAfterLeaderChange,
    /// <summary>The retention hold advances beyond the data that has been saved.</summary>
    HoldAheadOfFiles,
    /// <summary>The revisions of the restored cluster restart at 1.</summary>
    RevisionsGoBack,
}
