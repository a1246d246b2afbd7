namespace KvStore.Client;

/// <summary>What a merge does if its ranges still have history. A merged range starts without history.</summary>
public enum KvMergeMode
{
    /// <summary>The merge fails, so that no watch or snapshot is affected.</summary>
    OnlyWithoutHistory,
    /// <summary>
    /// The history is discarded, unless a backup still needs it. Watches and snapshots that need it fail with
    /// <see cref="KvCompactedException"/>.
    /// </summary>
    DiscardHistory,
}
