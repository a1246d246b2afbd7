using KvStore.StateMachine.Commands;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Rejects a whole transaction. Only the code that validates or executes the transaction catches it.
/// </summary>
/// <remarks>
/// A message that apply produces is part of the state hash. Rewording it would make replicas of two releases diverge.
/// </remarks>
internal sealed class TransactionRefusedException(CommandStatus status, string message) : Exception(message)
{
    public CommandStatus Status { get; } = status;

    /// <summary>For <see cref="CommandStatus.NotColocated"/>, the two keys that are not colocated.</summary>
    public NonColocatedKeys? Keys { get; init; }

    /// <summary>Returns the error message in the form that a command's result stores.</summary>
    public byte[] ToResponse() => System.Text.Encoding.UTF8.GetBytes(Message + RefusalTexts.NothingChanged);

    /// <summary>
    /// Returns a copy of the exception whose message is prefixed with the path of the enclosing field.
    /// </summary>
    public TransactionRefusedException At(FormattableString where) =>
        new(Status, where.ToString(System.Globalization.CultureInfo.InvariantCulture) + Message) { Keys = Keys };

    public static TransactionRefusedException Invalid(FormattableString text) =>
        new(CommandStatus.InvalidArgument, text.ToString(System.Globalization.CultureInfo.InvariantCulture));
}
