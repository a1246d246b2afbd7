namespace KvStore.StateMachine.Placement;

/// <summary>
/// The values above which a restored cluster starts its counters. Groups that are added later start above them too, so
/// that they reuse no lease id or client session id of the cluster that the backup came from.
/// </summary>
/// <param name="Number">The floor of client sessions and fencing tokens.</param>
/// <param name="LeaseNumber">The floor of lease numbers.</param>
internal readonly record struct CounterFloors(ulong Number, ulong LeaseNumber);
