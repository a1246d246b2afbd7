using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Commands;

/// <summary>The reason why a batch of commands failed validation and must not be proposed.</summary>
/// <param name="Status"><see cref="CommandStatus.NotColocated"/> or
/// <see cref="CommandStatus.InvalidArgument"/>.</param>
/// <param name="Message">The error message, which names the field and the limit.</param>
/// <param name="Keys">For <see cref="CommandStatus.NotColocated"/>, the two keys that are not colocated.</param>
public sealed record CommandRefusal(CommandStatus Status, string Message, NonColocatedKeys? Keys = null)
{
    /// <summary>The refusal code, if the batch was refused because a transaction violates a rule.</summary>
    internal RefusalCode Cause { get; init; }
}
