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

    /// <summary>Of <see cref="CommandStatus.NotColocated"/>.</summary>
    public KeysApart? Keys { get; init; }

    /// <summary>The text as a command's result carries it.</summary>
    public byte[] ToResponse() => System.Text.Encoding.UTF8.GetBytes(Message + RefusalTexts.NothingChanged);

    /// <summary>The same, found further inside.</summary>
    public TransactionRefusedException At(FormattableString where) =>
        new(Status, where.ToString(System.Globalization.CultureInfo.InvariantCulture) + Message) { Keys = Keys };

    public static TransactionRefusedException Invalid(FormattableString text) =>
        new(CommandStatus.InvalidArgument, text.ToString(System.Globalization.CultureInfo.InvariantCulture));
}
