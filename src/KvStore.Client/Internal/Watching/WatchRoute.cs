using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Transport;

namespace KvStore.Client.Internal.Watching;

/// <summary>The replica that serves an attempt of a watch, and the connection that leads to it.</summary>
/// <param name="RelayedGroup">If the connected node only forwards the watch to the replica, the id of the replica's
/// Raft group. Null if the connection leads to the replica itself.</param>
internal sealed record WatchRoute(RangeRoute Route, ulong Node, NodeConnection Connection, ulong? RelayedGroup);
