namespace KvStore.StateMachine.Commands;

/// <summary>
/// Two keys that are not guaranteed to stay in the same range, because they belong to different colocation units.
/// </summary>
/// <param name="Key">A key, or the start of an interval.</param>
/// <param name="Other">The transaction's first key, or the exclusive end of the interval (empty: the end of the
/// keyspace).</param>
public readonly record struct NonColocatedKeys(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Other);
