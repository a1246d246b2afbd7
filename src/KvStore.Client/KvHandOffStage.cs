namespace KvStore.Client;

/// <summary>The stage of a split, move or merge of a range.</summary>
public enum KvHandOffStage
{
    /// <summary>The node did not report the stage.</summary>
    Unknown,
    /// <summary>The source group serves the range and copies it.</summary>
    Copying,
    /// <summary>Calls to the range wait while the remaining data is copied.</summary>
    Closed,
    /// <summary>The new ranges are in the cluster map, and the groups are cleaning up.</summary>
    Committed,
    /// <summary>The source group keeps the range, and the groups are cleaning up.</summary>
    Aborted,
}
