using KvStore.Raft;
using KvStore.StateMachine.Commands;

namespace KvStore.Node.Calls;

/// <summary>Makes the calls and queries of <see cref="GroupCalls"/> awaitable.</summary>
internal static class CallTasks
{
    /// <param name="send">Starts a call that completes with the given callback.</param>
    /// <exception cref="NodeException">The call has failed.</exception>
    public static async Task<CommandResult> AskAsync(Action<Action<LogIndex, CommandResult, NodeError?>> send)
    {
        var done = new TaskCompletionSource<CommandResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        send((_, result, error) =>
        {
            if (error is null) done.SetResult(result);
            else done.SetException(new NodeException(error));
        });
        // Await the task here instead of returning it. If the caller passed it directly to Task.WhenAll, the
        // continuation would run on the thread pool, where the simulator cannot schedule it.
        return await done.Task;
    }
}
