namespace KvStore.StateMachine.Commands;

/// <summary>Two keys of different colocation units.</summary>
/// <param name="Key">A key, or the start of an interval.</param>
/// <param name="Other">The transaction's first key, or the exclusive end of the interval (empty: the end of the
/// keyspace).</param>
public readonly record struct NonColocatedKeys(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Other);
