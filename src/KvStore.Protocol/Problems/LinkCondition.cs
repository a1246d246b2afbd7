namespace KvStore.Protocol.Problems;

/// <summary>The condition of the direct link from one node to another, in that direction only.</summary>
internal enum LinkCondition
{
    /// <summary>The evidence is missing, or a stalled node could also explain it.</summary>
    Unknown,
    Up,
    Lossy,
    Cut,
}
