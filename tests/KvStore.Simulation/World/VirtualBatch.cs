using Google.Protobuf;
using KvStore.Node;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.World;

/// <summary>A batch whose outcome can be awaited.</summary>
internal sealed class VirtualBatch : WriteBatch
{
    private readonly TaskCompletionSource<IReadOnlyList<CommandResult>> _done = new();

    public Task<IReadOnlyList<CommandResult>> Done => _done.Task;

    public override void Applied(ReadOnlySpan<CommandResult> results) => _done.SetResult(results.ToArray());

    public override void Failed(NodeError error) => _done.SetException(new NodeException(error));

    public static VirtualBatch Of(RangeDescriptor range, MonotonicTime deadline,
        (LogIndex Index, GroupId Group)? session, params Command[] commands)
    {
        var message = new RangeCommands { Route = new Route { RangeId = range.Id.Value, Epoch = range.Epoch } };
        if (session is { } open)
        {
            message.SessionGroup = open.Group.Value;
            message.SessionIndex = open.Index.Value;
            message.LowestAwaited = commands[0].Sequence;
        }
        message.Commands.AddRange(commands);
        var limits = range.IsEtcd ? CommandLimits.ForEtcd(CommandLimits.ValueBytesMaxDefault) : null;
        return new VirtualBatch { Commands = Clients.ClientBatch.Validated(message, limits), Deadline = deadline };
    }

    public static Command Put(string key, string value) =>
        new() { Put = new Put { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) } };

    public static Command Increment(string key, ulong sequence) =>
        new() { Increment = new Increment { Key = ByteString.CopyFromUtf8(key), Delta = 1 }, Sequence = sequence };
}
