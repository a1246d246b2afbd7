using System.Text;

namespace KvStore.Linearizability;

/// <summary>Formats operations as text for messages and reports.</summary>
/// <param name="lengthMax">The length to which each key and each value is abbreviated.</param>
public sealed class OperationText(int lengthMax)
{
    /// <summary>The format that abbreviates nothing.</summary>
    public static OperationText Whole { get; } = new(int.MaxValue);

    /// <summary>Formats the request and the response as one line.</summary>
    public string Describe(Operation operation) => $"{Request(operation)}{Reply(operation)}";

    /// <summary>
    /// Formats an operation with the key that each line concerns. A transaction has a heading without a key, and then a
    /// line for each condition, and for each step that it may have executed.
    /// </summary>
    public IEnumerable<(string? Key, string Text)> Lines(Operation operation)
    {
        if (operation.Transaction is not { } transaction) return [(operation.Key, Describe(operation))];
        var conditions = transaction.If.Select(c => Line(c.Key, $"if {Format(c.Key)} = {Format(c.Expected)}"));
        if (operation is not { Outcome: Outcome.Completed, TransactionResult: { } result })
        {
            return [(null, $"txn{Reply(operation)}"), .. conditions,
                .. transaction.Then.Select(step => Line(step.Key, Describe(step))),
                .. transaction.Else.Select(step => Line(step.Key, $"else {Describe(step)}"))];
        }

        var held = result.Taken is TransactionBranch.Then;
        return [(null, held ? "txn" : "txn (a condition was false)"), .. conditions,
            .. (held ? transaction.Then : transaction.Else).Zip(result.Results,
                (step, answer) => Line(step.Key, $"{(held ? "" : "else ")}{Describe(step)}{Reply(step, answer)}"))];

        static (string?, string) Line(string key, string text) => (key, $"  {text}");
    }

    /// <summary>Formats a key or a value.</summary>
    public string Format(Value value) => value.ToString().Abbreviate(lengthMax);

    private string Request(Operation operation)
    {
        var key = Format(operation.Key);
        return operation.Kind switch
        {
            OperationKind.Get => $"get {key}",
            OperationKind.Put => $"put {key} {Format(operation.Argument)}",
            OperationKind.Delete => $"delete {key}",
            OperationKind.CompareAndSwap => $"cas {key} {Format(operation.Expected)}→{Format(operation.Argument)}",
            OperationKind.Append => $"append {key} {Format(operation.Argument)}",
            _ => Request(operation.Transaction!),
        };
    }

    private string Reply(Operation operation) => operation.Outcome switch
    {
        Outcome.Failed => " (failed)",
        Outcome.Unknown => " (unknown)",
        _ => operation.Kind switch
        {
            OperationKind.Get => $" = {Format(operation.Result)}",
            OperationKind.Transaction => Reply(operation.TransactionResult!),
            _ => operation.Answer is Answer.None ? "" : $" = {Word(operation.Answer)}",
        },
    };

    private string Request(Transaction transaction)
    {
        var text = new StringBuilder("txn");
        if (transaction.If.Count > 0)
            text.Append(" if ").AppendJoin(", ", transaction.If.Select(c => $"{Format(c.Key)}={Format(c.Expected)}"))
                .Append(" then");
        text.Append(" {").AppendJoin("; ", transaction.Then.Select(Describe)).Append('}');
        if (transaction.Else.Count > 0)
            text.Append(" else {").AppendJoin("; ", transaction.Else.Select(Describe)).Append('}');
        return text.ToString();
    }

    private string Describe(TransactionStep step) => step.Kind switch
    {
        OperationKind.Get => $"get {Format(step.Key)}",
        OperationKind.Put => $"put {Format(step.Key)} {Format(step.Argument)}",
        _ => $"delete {Format(step.Key)}",
    };

    private string Reply(TransactionResult result) =>
        $" = {(result.Taken is TransactionBranch.Then ? "then" : "else")} "
        + $"({string.Join(", ", result.Results.Select(Describe))})";

    private string Reply(TransactionStep step, StepResult result) =>
        step.Kind is OperationKind.Get || result.Answer is not Answer.None ? $" = {Describe(result)}" : "";

    private string Describe(StepResult result) =>
        result.Answer is Answer.None ? Format(result.Value) : Word(result.Answer);

    private static string Word(Answer answer) => answer switch
    {
        Answer.Swapped => "swapped",
        Answer.Mismatched => "mismatch",
        Answer.Existed => "existed",
        Answer.Missing => "missing",
        _ => "",
    };
}
