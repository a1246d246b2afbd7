namespace KvStore.Client;

/// <summary>Specifies where a keyspace may be split into ranges.</summary>
public enum KvSharding
{
    /// <summary>
    /// The keyspace may be split at any key, and every transaction may cross ranges. Revisions of different keys are
    /// not comparable, and a watch of an interval has no order across keys.
    /// </summary>
    Anywhere = 0,

    /// <summary>
    /// Keys that share the prefix up to the first <c>/</c> stay in one range, unless an operator spreads that prefix.
    /// The keyspace <c>default</c> is sharded in this way.
    /// </summary>
    ByPrefix = 1,

    /// <summary>The keyspace is one range with one revision order, so it cannot outgrow one group.</summary>
    Never = 2,
}
