namespace KvStore.Linearizability.Anomalies;

/// <summary>The read set and write set of one operation.</summary>
internal sealed class ReadWriteSet(Operation operation)
{
    public Operation Operation { get; } = operation;
    /// <summary>
    /// The value that the operation first read from each key. Reads of the operation's own writes are excluded.
    /// </summary>
    public Dictionary<string, Value> Reads { get; } = [];
    /// <summary>The last value written to each key. An absent value means that the key was deleted.</summary>
    public Dictionary<string, Value> Writes { get; } = [];
    /// <summary>The intermediate writes, which the operation itself later overwrote.</summary>
    public List<(string Key, Value Value)> Replaced { get; } = [];

    public static ReadWriteSet Of(Operation operation)
    {
        var footprint = new ReadWriteSet(operation);
        switch (operation.Kind)
        {
            case OperationKind.Get when operation.Outcome == Outcome.Completed:
                footprint.Reads[operation.Key] = operation.Result;
                break;
            case OperationKind.Put:
                footprint.Writes[operation.Key] = operation.Argument;
                break;
            case OperationKind.Delete when operation.Answer == Answer.Missing:
                footprint.Reads[operation.Key] = Value.Absent;
                break;
            case OperationKind.Delete:
                footprint.Writes[operation.Key] = Value.Absent;
                break;
            case OperationKind.CompareAndSwap when operation.Answer != Answer.Mismatched:
                footprint.Reads[operation.Key] = operation.Expected;
                footprint.Writes[operation.Key] = operation.Argument;
                break;
            case OperationKind.Transaction when operation.TransactionResult is { } result:
                footprint.Take(operation.Transaction!, result.Taken, result.Results);
                break;
        }
        return footprint;
    }

    /// <summary>
    /// Returns the read and write sets that a transaction without a result would have had in the given branch.
    /// </summary>
    public static ReadWriteSet Of(Operation operation, TransactionBranch branch)
    {
        var footprint = new ReadWriteSet(operation);
        footprint.Take(operation.Transaction!, branch, []);
        return footprint;
    }

    private void Take(Transaction transaction, TransactionBranch branch, IReadOnlyList<StepResult> results)
    {
        if (branch == TransactionBranch.Then)
            foreach (var comparison in transaction.If) Reads.TryAdd(comparison.Key, comparison.Expected);
        var steps = branch == TransactionBranch.Then ? transaction.Then : transaction.Else;
        for (var i = 0; i < steps.Count; i++)
        {
            var (kind, key, argument) = steps[i];
            if (kind == OperationKind.Get)
            {
                if (i < results.Count && !Writes.ContainsKey(key)) Reads.TryAdd(key, results[i].Value);
                continue;
            }
            if (Writes.TryGetValue(key, out var before)) Replaced.Add((key, before));
            Writes[key] = kind == OperationKind.Put ? argument : Value.Absent;
        }
    }
}
