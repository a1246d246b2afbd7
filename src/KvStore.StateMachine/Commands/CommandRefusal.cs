using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Commands;

/// <summary>The reason why a batch of commands failed validation and must not be proposed.</summary>
/// <param name="Status"><see cref="CommandStatus.NotColocated"/> or
/// <see cref="CommandStatus.InvalidArgument"/>.</param>
/// <param name="Detail">Names the field and the limit. The field is relative to <see cref="Operation"/>.</param>
/// <param name="Keys">For <see cref="CommandStatus.NotColocated"/>, the two keys that are not colocated.</param>
public sealed record CommandRefusal(CommandStatus Status, string Detail, NonColocatedKeys? Keys = null)
{
    /// <summary>The index of the operation that has the invalid field, or null.</summary>
    public int? Operation { get; init; }

    /// <summary>The error message.</summary>
    public string Message => Operation is { } index ? $"operations[{index}].{Detail}" : Detail;

    /// <summary>The refusal code, if the batch was refused because a transaction violates a rule.</summary>
    internal RefusalCode Cause { get; init; }
}
