namespace KvStore.Client;

/// <summary>The memory pressure of a node. Each level also applies the measures of the lower levels.</summary>
public enum KvMemoryLevel
{
    /// <summary>The node has enough memory.</summary>
    Normal = 0,
    /// <summary>The node's groups compact their history early.</summary>
    Tight = 1,
    /// <summary>The node's groups refuse writes that store data with <see cref="KvErrorReason.MemoryFull"/>.</summary>
    NearlyFull = 2,
    /// <summary>The node serves only a few calls at a time.</summary>
    Full = 3,
}
