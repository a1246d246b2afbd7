namespace KvStore.Protocol.Problems;

/// <summary>What is known about a node's process.</summary>
internal enum NodePresence
{
    /// <summary>The node has reported its status.</summary>
    Reporting,
    /// <summary>The node has not reported, but other nodes hear it, or it has refused the caller.</summary>
    Running,
    /// <summary>The node sends nothing, but its machine keeps the connections of other nodes open.</summary>
    Frozen,
    /// <summary>The node's machine refuses connections to it, and no other node is connected to it.</summary>
    Down,
    /// <summary>The node may be down, frozen or cut off.</summary>
    Unreachable,
}
