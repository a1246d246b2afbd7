using KvStore.Protocol.V1;

namespace KvStore.Server.Diagnostics;

/// <summary>The kind of a journal record. The member names are stored in the journal file.</summary>
internal enum JournalKind
{
    Election = ClusterEventKind.Election,
    Move = ClusterEventKind.Move,
    Membership = ClusterEventKind.Membership,
    Repair = ClusterEventKind.Repair,
    Stall = ClusterEventKind.Stall,
    Node = ClusterEventKind.Node,
    Network = ClusterEventKind.Network,
    /// <summary>A log line of the level info.</summary>
    Info = 100,
    /// <summary>A log line of the level warn or above.</summary>
    Warning = 101,
}
