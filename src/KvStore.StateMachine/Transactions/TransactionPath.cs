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

    public static TransactionPath Choose(Transaction transaction, CompareEvaluation compares)
    {
        var succeeded = compares.AllHold(transaction.Compares);
        List<TransactionPath>? nested = null;
        foreach (var operation in Branch(transaction, succeeded))
            if (operation.OperationCase == TransactionOperation.OperationOneofCase.Transaction)
                (nested ??= []).Add(Choose(operation.Transaction, compares));
        return new TransactionPath(succeeded, (IReadOnlyList<TransactionPath>?)nested ?? NoneNested);
    }

    public static IReadOnlyList<TransactionOperation> Branch(Transaction transaction, bool succeeded) =>
        succeeded ? transaction.Success : transaction.Failure;
}
