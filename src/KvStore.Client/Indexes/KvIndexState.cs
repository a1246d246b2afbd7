namespace KvStore.Client.Indexes;

/// <summary>The state of an index. Only a ready index serves queries.</summary>
public enum KvIndexState
{
    /// <summary>The cluster is adding the existing records.</summary>
    Building = 1,
    /// <summary>The index is complete.</summary>
    Ready = 2,
    /// <summary>A record has stopped the build. Correct or delete it, and create the index again.</summary>
    Failed = 3,
    /// <summary>The cluster is deleting the index.</summary>
    Dropping = 4,
}
