using KvStore.StateMachine.Commands;

namespace KvStore.StateMachine.HandOffs;

/// <summary>The results of the commands that split, move or merge a range, as commands.proto describes them.</summary>
internal static class StepResults
{
    public static readonly CommandResult Unchanged = new(CommandStatus.Ok, default);
    public static readonly CommandResult Changed = new(CommandStatus.Ok, default) { HasChanged = true };
    public static readonly CommandResult Invalid = new(CommandStatus.InvalidArgument, default);
    public static readonly CommandResult Late = new(CommandStatus.Aborted, default);
    public static readonly CommandResult NotOwned = new(CommandStatus.EpochNotMatch, default);
    public static readonly CommandResult TryAgain = new(CommandStatus.ResourceExhausted, default);
}
