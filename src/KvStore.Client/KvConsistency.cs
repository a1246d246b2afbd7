namespace KvStore.Client;

/// <summary>The consistency level of a read.</summary>
public enum KvConsistency
{
    /// <summary>
    /// The read sees every write that was acknowledged before it began. The range's leader serves it after a quorum
    /// round, or under its leader lease if the nodes have the setting LeaseReads.
    /// </summary>
    Linearizable = 0,
    /// <summary>The read is linearizable and always uses a quorum round, so it does not depend on clocks.</summary>
    Quorum = 1,
    /// <summary>
    /// The read is linearizable, but the nearest replica serves the value, which reduces the leader's load.
    /// </summary>
    Follower = 2,
    /// <summary>Any replica that lags by at most <see cref="KvReadOptions.MaxStaleness"/> can serve the read.</summary>
    Bounded = 3,
    /// <summary>Any replica can serve the read from its local state, with no bound on staleness.</summary>
    Stale = 4,
}
