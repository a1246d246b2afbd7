using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// The branch that a transaction takes, and the branches of its nested transactions, in order. All branches are chosen
/// before anything is written.
/// </summary>
internal sealed record TransactionPath(bool Succeeded, IReadOnlyList<TransactionPath> Nested)
{
    private static readonly TransactionPath[] NoneNested = [];

    /// <summary>
    /// In the outermost path of a transaction across ranges, the serialized <see cref="CounterValues"/> that determine
    /// the keys of its numbered puts.
    /// </summary>
    public ByteString Counters { get; init; } = ByteString.Empty;

    /// <summary>The condition that is false because a value is not an integer. It is never encoded.</summary>
    public NonIntegerValue? NonInteger { get; init; }

    public static TransactionPath Choose(Transaction transaction, CompareEvaluation compares)
    {
        var (succeeded, nonInteger) = (compares.AllHold(transaction.Compares), compares.NonInteger);
        List<TransactionPath>? nested = null;
        foreach (var operation in Branch(transaction, succeeded))
            if (operation.OperationCase == TransactionOperation.OperationOneofCase.Transaction)
                (nested ??= []).Add(Choose(operation.Transaction, compares));
        return new TransactionPath(succeeded, (IReadOnlyList<TransactionPath>?)nested ?? NoneNested)
        {
            NonInteger = nonInteger,
        };
    }

    public static IReadOnlyList<TransactionOperation> Branch(Transaction transaction, bool succeeded) =>
        succeeded ? transaction.Success : transaction.Failure;
}
