using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using Case = KvStore.StateMachine.Protos.Commands.GroupCommand.CommandOneofCase;

namespace KvStore.Node.Calls;

/// <summary>
/// Answers for a removed group as a group without ranges and leases would. Other groups still name it in their leases
/// and locks, and would otherwise wait forever for it to delete keys or to forget a fence.
/// </summary>
internal static class RemovedGroupAnswers
{
    private static readonly CommandResult Done = new(CommandStatus.Ok, default);

    /// <summary>Returns null for a call that fails instead, so that its caller consults the new map.</summary>
    public static CommandResult? To(OutgoingCall call) => call.Command?.CommandCase switch
    {
        null => call.Query!.HasRangesOfGroup ? Done : null,
        // The flag means that all keys are gone.
        Case.EndLeases => Done with { Flag = true },
        Case.CloseLeases => Done with { HasChanged = true, Response = call.Command.CloseLeases.ToByteArray() },
        Case.RegisterLeaseUser or Case.RevokeLease => new CommandResult(CommandStatus.LeaseNotFound, default),
        Case.Reconcile when call.Command.Reconcile.RegisterLeases is { } asked =>
            Done with { Response = new UnusableLeases { Ended = { asked.Leases } }.ToByteArray() },
        Case.Reconcile or Case.RemoveFence or Case.ReleaseHistory or Case.StartAbove or Case.AdoptRole
            or Case.SetIndexes => Done,
        _ => null,
    };
}
