using Google.Protobuf;
using KvStore.Node;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Sessions;

namespace KvStore.Simulation.Clients;

/// <summary>
/// A write batch that holds one command of one client. Completing the batch twice is reported as a violation.
/// </summary>
internal sealed class ClientBatch(Action<Reply<CommandResult>> answered, Action<string> broken) : WriteBatch
{
    private bool _done;

    public override void Applied(ReadOnlySpan<CommandResult> results)
    {
        if (results.Length != 1) broken($"{results.Length} results for one command");
        else Answer(Reply<CommandResult>.Of(results[0]));
    }

    public override void Failed(NodeError error) => Answer(Reply<CommandResult>.Refused(error));

    private void Answer(Reply<CommandResult> reply)
    {
        if (_done) broken("a batch was answered twice");
        _done = true;
        answered(reply);
    }

    public static ValidatedCommands CommandsOf(RangeDescriptor range, SessionId session, Command command)
    {
        var message = new RangeCommands { Route = new Route { RangeId = range.Id.Value, Epoch = range.Epoch } };
        if (!session.IsNone)
        {
            message.SessionGroup = session.Group.Value;
            message.SessionIndex = session.Index;
            message.LowestAwaited = command.Sequence;
        }
        message.Commands.Add(command);
        return Validated(message);
    }

    /// <summary>Validates the commands as the server does for its callers.</summary>
    public static ValidatedCommands Validated(RangeCommands message, CommandLimits? limits = null) =>
        CommandValidator.Check(message.ToByteArray(), limits ?? CommandLimits.Default, out var validated) is { } refusal
        ? throw new InvalidOperationException($"a client of the simulation sent what no node takes: {refusal.Message}")
        : validated;

    public static MonotonicTime DeadlineOf(World.VirtualNode node, TimeSpan time) => node.Clock.Now + time;
}
