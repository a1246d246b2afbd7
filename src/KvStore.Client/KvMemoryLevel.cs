namespace KvStore.Client;

/// <summary>How short a node is of memory. Each level includes the measures of the lower ones.</summary>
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
