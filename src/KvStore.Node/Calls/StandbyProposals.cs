using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Calls;

/// <summary>Proposes the commands that change a cluster's role, or the content of a standby.</summary>
internal static class StandbyProposals
{
    /// <summary>Proposes all commands at once, and returns their results.</summary>
    /// <exception cref="NodeException">A command has failed.</exception>
    public static async Task<CommandResult[]> SendAsync(GroupCalls calls,
        IEnumerable<(GroupId Group, GroupCommand Command)> commands, MonotonicTime deadline)
    {
        return [.. await CallSteps.AllAsync(commands.Select(each => SendOneAsync(each.Group, each.Command)))];

        async Task<CommandResult> SendOneAsync(GroupId group, GroupCommand command)
        {
            var result = await CallTasks.AskAsync(completed => calls.Call(group, command, deadline,
                command.Replicate is null ? CallRetry.UntilAnswered : CallRetry.WhenRefused, completed));
            if (result.Status == CommandStatus.EpochNotMatch)
                throw NodeException.Refused(result, NodeErrorCode.Unavailable,
                    "a range is moving, or has not received the fence; try again");
            if (result.Status != CommandStatus.Ok)
                throw NodeException.Refused(result, NodeErrorCode.FailedPrecondition, result.DescribeRefusal());
            return result;
        }
    }
}
