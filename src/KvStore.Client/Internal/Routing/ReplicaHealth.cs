namespace KvStore.Client.Internal.Routing;

/// <summary>What a client knows about one replica, in order of preference.</summary>
internal enum ReplicaHealth
{
    /// <summary>The replica was recently up to date with all committed writes.</summary>
    Current,
    /// <summary>The node has not been probed yet, but the client is connected to it.</summary>
    Connected,
    Unknown,
    /// <summary>The node answers, but its replica is behind or has not caught up since the node's start.</summary>
    Lagging,
    Unresponsive,
}
