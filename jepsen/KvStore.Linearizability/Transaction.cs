namespace KvStore.Linearizability;

/// <summary>
/// A transaction's condition that a key has exactly this value. An absent value requires that the key does not exist.
/// </summary>
public readonly record struct KeyComparison(string Key, Value Expected);

/// <summary>A get, put or delete inside a transaction. Each step sees the writes of the earlier steps.</summary>
public readonly record struct TransactionStep(OperationKind Kind, string Key, Value Argument)
{
    public static TransactionStep Get(string key) => new(OperationKind.Get, key, Value.Absent);

    public static TransactionStep Put(string key, Value value) => new(OperationKind.Put, key, value);

    public static TransactionStep Delete(string key) => new(OperationKind.Delete, key, Value.Absent);
}

/// <summary>
/// A transaction that atomically runs the Then steps if all conditions hold, and otherwise the Else steps.
/// </summary>
public sealed record Transaction(IReadOnlyList<KeyComparison> If, IReadOnlyList<TransactionStep> Then,
    IReadOnlyList<TransactionStep> Else)
{
    /// <summary>
    /// The keys that the transaction may read or write, in order of appearance and including duplicates.
    /// </summary>
    public IEnumerable<string> Keys =>
        If.Select(c => c.Key).Concat(Then.Select(s => s.Key)).Concat(Else.Select(s => s.Key));
}

/// <summary>The branch that a transaction executed.</summary>
public enum TransactionBranch
{
    Then,
    Else,
}

/// <summary>
/// The result of a step: the value for a get, whether the key existed for a delete, and nothing for a put.
/// </summary>
public readonly record struct StepResult(Value Value, Answer Answer = Answer.None);

/// <summary>The branch that a completed transaction took, and one result for each of its steps.</summary>
public sealed record TransactionResult(TransactionBranch Taken, IReadOnlyList<StepResult> Results);
