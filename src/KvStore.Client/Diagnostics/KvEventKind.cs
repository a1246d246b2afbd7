namespace KvStore.Client.Diagnostics;

/// <summary>The kind of a <see cref="KvEvent"/>. A later release may report kinds that are not listed here.</summary>
public enum KvEventKind
{
    /// <summary>No event has this kind.</summary>
    None = 0,
    /// <summary>A group elected a leader, or has none.</summary>
    Election = 1,
    /// <summary>A move, split or merge of a range began or ended.</summary>
    Move = 2,
    /// <summary>The nodes, the replicas of a group or the cluster version changed.</summary>
    Membership = 3,
    /// <summary>Corruption or loss of data was found or repaired.</summary>
    Repair = 4,
    /// <summary>A worker or a transaction stalled.</summary>
    Stall = 5,
    /// <summary>A node started, stopped, failed, installed a snapshot or ran short of disk space or memory.</summary>
    Node = 6,
    /// <summary>A connection between two nodes was made or lost.</summary>
    Network = 7,
}
