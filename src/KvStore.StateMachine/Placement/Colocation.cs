namespace KvStore.StateMachine.Placement;

/// <summary>
/// The sharding mode of a keyspace. It defines the colocation units, which are sets of keys that always stay in one
/// range (<see cref="ShardingRule"/>).
/// </summary>
public enum Colocation
{
    /// <summary>
    /// A unit consists of the keys that share a prefix up to and including the first '/'. A key without '/' is its own
    /// unit.
    /// </summary>
    ByPrefix,
    /// <summary>All keys of the keyspace stay in one range, so the keyspace is never split.</summary>
    Keyspace,
    /// <summary>The keyspace may be split at any key, and every transaction may cross ranges.</summary>
    Anywhere,
}
