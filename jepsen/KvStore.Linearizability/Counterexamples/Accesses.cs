namespace KvStore.Linearizability.Counterexamples;

/// <summary>A result which shows that a key had a value, or did not have it, just before the operation.</summary>
internal readonly record struct Observation(string Key, Value Value, bool IsEqual)
{
    public bool HoldsIn(Dictionary<string, Value> state) => state.GetValueOrDefault(Key) == Value == IsEqual;
}

/// <summary>Lists what an operation observed and wrote.</summary>
internal static class Accesses
{
    /// <summary>
    /// Returns what a completed operation observed of other operations' writes. A transaction's conditions come first.
    /// If it took its else branch, only one of these needs to hold.
    /// </summary>
    public static IEnumerable<Observation> Observations(this Operation operation) => operation switch
    {
        { Outcome: not Outcome.Completed } => [],
        { Transaction: { } transaction } => Observations(transaction, operation.TransactionResult!),
        { Kind: OperationKind.CompareAndSwap } =>
            [new(operation.Key, operation.Expected, operation.Answer is Answer.Swapped)],
        _ => Observations(operation.Kind, operation.Key, new StepResult(operation.Result, operation.Answer)),
    };

    /// <summary>
    /// Returns the writes that the operation made or, unless it completed, asked for. An absent value is a deletion.
    /// Appends are omitted, because their result depends on the previous value.
    /// </summary>
    public static IEnumerable<(string Key, Value Value)> Writes(this Operation operation) => operation switch
    {
        { Transaction: { } transaction, Outcome: Outcome.Completed } =>
            Writes(transaction.Steps(operation.TransactionResult!.Taken)),
        { Transaction: { } transaction } => Writes(transaction.Then.Concat(transaction.Else)),
        { Kind: OperationKind.Get or OperationKind.Append } or { Answer: Answer.Mismatched } => [],
        _ => [(operation.Key, operation.Argument)],
    };

    public static IEnumerable<(string Key, Value Value)> Writes(IEnumerable<TransactionStep> steps) =>
        steps.Where(step => step.Kind is not OperationKind.Get).Select(step => (step.Key, step.Argument));

    /// <summary>Executes the operation on a sequential store, regardless of its recorded result.</summary>
    public static void ApplyTo(this Operation operation, Dictionary<string, Value> state)
    {
        var before = state.GetValueOrDefault(operation.Key);
        IEnumerable<(string Key, Value Value)> writes = operation switch
        {
            { Transaction: { } transaction } => Writes(transaction.Steps(transaction.BranchIn(state))),
            { Kind: OperationKind.Append } => [(operation.Key, before.Text + operation.Argument.Text)],
            { Kind: OperationKind.CompareAndSwap } when before != operation.Expected => [],
            _ => operation.Writes(),
        };
        foreach (var (key, value) in writes) state[key] = value;
    }

    public static TransactionBranch BranchIn(this Transaction transaction, Dictionary<string, Value> state) =>
        transaction.If.All(condition => state.GetValueOrDefault(condition.Key) == condition.Expected)
            ? TransactionBranch.Then : TransactionBranch.Else;

    private static IReadOnlyList<TransactionStep> Steps(this Transaction transaction, TransactionBranch branch) =>
        branch is TransactionBranch.Then ? transaction.Then : transaction.Else;

    private static IEnumerable<Observation> Observations(Transaction transaction, TransactionResult result)
    {
        foreach (var (key, expected) in transaction.If)
            yield return new Observation(key, expected, result.Taken is TransactionBranch.Then);
        var written = new HashSet<string>();
        foreach (var (step, answer) in transaction.Steps(result.Taken).Zip(result.Results))
        {
            if (written.Contains(step.Key)) continue;
            foreach (var observation in Observations(step.Kind, step.Key, answer)) yield return observation;
            if (step.Kind is not OperationKind.Get) written.Add(step.Key);
        }
    }

    private static Observation[] Observations(OperationKind kind, string key, StepResult result) => kind switch
    {
        OperationKind.Get => [new(key, result.Value, IsEqual: true)],
        OperationKind.Delete when result.Answer is not Answer.None =>
            [new(key, Value.Absent, result.Answer is Answer.Missing)],
        _ => [],
    };
}
