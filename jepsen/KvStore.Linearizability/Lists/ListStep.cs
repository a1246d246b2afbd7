namespace KvStore.Linearizability.Lists;

/// <summary>One access to a key. Its text is the value that a get returned, or the argument of a write.</summary>
internal readonly record struct ListStep(OperationKind Kind, string Key, string Text)
{
    public const char Separator = ',';

    public ReadOnlySpan<char> LastElement
    {
        get
        {
            var list = Text.AsSpan().TrimEnd(Separator);
            return list[(list.LastIndexOf(Separator) + 1)..];
        }
    }

    /// <summary>
    /// Returns the branch that a completed operation took. A compare-and-swap mismatch counts as Else.
    /// </summary>
    public static TransactionBranch BranchTaken(Operation operation) =>
        operation.TransactionResult?.Taken
            ?? (operation.Answer == Answer.Mismatched ? TransactionBranch.Else : TransactionBranch.Then);

    /// <summary>
    /// Fills the list with the operation's known reads and writes, assuming that it took the given branch.
    /// </summary>
    public static void Collect(Operation operation, TransactionBranch branch, List<ListStep> steps)
    {
        steps.Clear();
        if (operation.Transaction is { } transaction) Collect(operation, transaction, branch, steps);
        else if (branch == TransactionBranch.Then) CollectPlain(operation, steps);
    }

    private static void CollectPlain(Operation operation, List<ListStep> steps)
    {
        switch (operation.Kind)
        {
            case OperationKind.Get:
                if (operation.Outcome == Outcome.Completed)
                    steps.Add(new ListStep(OperationKind.Get, operation.Key, operation.Result.Text));
                break;
            case OperationKind.CompareAndSwap:
                steps.Add(new ListStep(OperationKind.Get, operation.Key, operation.Expected.Text));
                steps.Add(new ListStep(OperationKind.Put, operation.Key, operation.Argument.Text));
                break;
            default:
                steps.Add(new ListStep(operation.Kind, operation.Key, operation.Argument.Text));
                break;
        }
    }

    private static void Collect(Operation operation, Transaction transaction, TransactionBranch branch,
        List<ListStep> steps)
    {
        for (var i = 0; branch == TransactionBranch.Then && i < transaction.If.Count; i++)
            steps.Add(new ListStep(OperationKind.Get, transaction.If[i].Key, transaction.If[i].Expected.Text));
        var body = branch == TransactionBranch.Then ? transaction.Then : transaction.Else;
        var results = operation is { Outcome: Outcome.Completed, TransactionResult: { } result }
            && result.Taken == branch ? result.Results : null;
        for (var i = 0; i < body.Count; i++)
        {
            var (kind, key, argument) = body[i];
            if (kind != OperationKind.Get) steps.Add(new ListStep(kind, key, argument.Text));
            else if (results is not null) steps.Add(new ListStep(kind, key, results[i].Value.Text));
        }
    }
}
