using KvStore.Protocol.V1;

namespace KvStore.Server.Diagnostics;

/// <summary>The journal's file stores these names.</summary>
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
