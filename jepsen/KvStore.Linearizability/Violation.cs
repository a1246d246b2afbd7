namespace KvStore.Linearizability;

/// <summary>An operation in a valid order, and the values of the keys after it.</summary>
public sealed record PlacedOperation(Operation Operation, string StateAfter);

/// <summary>The evidence that a history is not linearizable.</summary>
/// <param name="Keys">The affected key, or the set of keys that transactions connect.</param>
/// <param name="Operation">The first operation that cannot be linearized. The operations that returned before it have a
/// valid order, but no valid order also includes this operation.</param>
/// <param name="LongestPrefix">A valid order of the operations that returned before <paramref name="Operation"/>,
/// including any concurrent operations that the order needs.</param>
/// <param name="PossibleStates">The states that the keys could have had at that point, or a sample if there are
/// many.</param>
/// <param name="Neighbours">The operations on these keys that were concurrent with <paramref name="Operation"/> or have
/// an unknown outcome, in no particular order.</param>
public sealed record Violation(
    IReadOnlyList<string> Keys,
    Operation Operation,
    IReadOnlyList<PlacedOperation> LongestPrefix,
    IReadOnlyList<string> PossibleStates,
    IReadOnlyList<Operation> Neighbours)
{
    /// <summary>
    /// The limit that stopped the search for this evidence, or null if the evidence is complete. If it is set, the
    /// verdict is still valid, but <see cref="LongestPrefix"/> is empty. On a key that has only appends and reads, the
    /// first operation that cannot be linearized may then be later than <see cref="Operation"/>.
    /// </summary>
    public UndecidedReason? CutShort { get; init; }

    /// <summary>The operation's key, or a comma-separated list of all keys of a transaction.</summary>
    public string Key =>
        Operation.Transaction is { } transaction ? string.Join(", ", transaction.Keys.Distinct()) : Operation.Key;
}
