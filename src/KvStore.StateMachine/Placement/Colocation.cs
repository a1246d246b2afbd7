namespace KvStore.StateMachine.Placement;

/// <summary>
/// The sharding mode of a keyspace: which keys form a colocation unit, which no split divides
/// (<see cref="ShardingRule"/>).
/// </summary>
public enum Colocation
{
    /// <summary>
    /// Keys that share the prefix up to and including the first '/'; a key without '/' is its own unit.
    /// </summary>
    ByPrefix,
    /// <summary>All keys: the keyspace is never split.</summary>
    Keyspace,
    /// <summary>Every key is its own unit, and every transaction may cross ranges.</summary>
    Anywhere,
}
