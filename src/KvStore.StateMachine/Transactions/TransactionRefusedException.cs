using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Rejects a whole transaction. Only the code that validates or executes the transaction catches it.
/// </summary>
internal sealed class TransactionRefusedException(CommandStatus status, Refusal refusal) : Exception
{
    public CommandStatus Status => status;

    public Refusal Refusal => refusal;

    /// <summary>The refusal in the form that a command's result stores.</summary>
    public Refusal OfWholeTransaction => new(RefusalCode.NothingChanged, refusal);

    /// <summary>The refusal of a command that has not been proposed.</summary>
    public CommandRefusal OfCommand => new(status, $"transaction.{Message}", Keys) { Cause = refusal.Cause };

    /// <inheritdoc cref="Refusal.Message"/>
    public override string Message => refusal.Message;

    /// <summary>For <see cref="CommandStatus.NotColocated"/>, the two keys that are not colocated.</summary>
    public NonColocatedKeys? Keys { get; init; }

    /// <summary>Returns a copy that also names the enclosing list of the transaction, and the index in it.</summary>
    public TransactionRefusedException At(RefusalCode list, int index) =>
        new(status, new(list, index, refusal)) { Keys = Keys };

    public static TransactionRefusedException Invalid(Refusal refusal) => new(CommandStatus.InvalidArgument, refusal);
}
