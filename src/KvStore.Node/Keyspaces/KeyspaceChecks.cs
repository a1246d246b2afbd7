using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Reads;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Keyspaces;

/// <summary>Answers the queries that <see cref="NodeKeyspaces"/> sends to other nodes.</summary>
internal static class KeyspaceChecks
{
    public static bool Handles(RangeCheck check) =>
        check.HasInheritedHoldsOfGroup || check.HasAwaitedMapRevision || check.MapRevisionOfLeader;

    public static ValueTask<CommandResult> AnswerAsync(RangeCheck check, NodeKeyspaces keyspaces, ReadPath reads) =>
        check.HasAwaitedMapRevision ? keyspaces.ConfirmMapAsync(check.AwaitedMapRevision)
        : check.MapRevisionOfLeader
            ? reads.InspectAsync(GroupId.Meta, ReadConsistency.Linearizable, static (machine, _) =>
                new CommandResult(CommandStatus.Ok, new Revision(machine.Map?.Revision ?? 0)), CancellationToken.None)
        : reads.InspectAsync(new GroupId(check.InheritedHoldsOfGroup), ReadConsistency.Linearizable,
            static (machine, _) => ListInheritedHolds(machine), CancellationToken.None);

    /// <summary>
    /// Lists the retention holds that a new keyspace inherits. They are read from the range of <c>system</c>, which
    /// never moves and has a hold from every backup of all keyspaces.
    /// </summary>
    private static CommandResult ListInheritedHolds(GroupStateMachine machine)
    {
        var holds = machine.Owned.All.Where(range => range.Descriptor.Keyspace == KeyspaceId.System)
            .SelectMany(range => range.Held.Holds).Where(hold => hold is { FollowsKeyspaces: true, IsLost: false })
            .Select(hold =>
                new InheritedHold { Name = hold.Name, Log = hold.Log, Run = hold.Run, SavedSecond = hold.SavedSecond });
        return new CommandResult(CommandStatus.Ok, default)
        {
            Response = new KeyspaceOrigin { Holds = { holds } }.ToByteArray(),
        };
    }
}
