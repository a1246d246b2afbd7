using KvStore.Node.Calls;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.HandOffs;

/// <summary>
/// Sends the commands that make up a range split, move or merge, for as long as a replica leads its group. The methods
/// that retry a command throw <see cref="StepFailedException"/> if it does not succeed. Only the
/// <see cref="HandOffWorker"/> uses this class.
/// </summary>
internal sealed class HandOffStepSender(GroupReplica leader, HandOffWorker worker, GroupCalls calls)
{
    public static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The index of the last answered step, in the log of the group that has applied it.</summary>
    public LogIndex LastIndex { get; private set; }

    private bool IsLeading => leader.View.IsLeader && leader.StoppedReason is null;

    /// <summary>Repeats a step until the group accepts it or the timeout expires.</summary>
    public async Task<CommandResult> RunAsync(GroupId group, GroupCommand step, TimeSpan timeLimit)
    {
        var until = worker.Now + timeLimit;
        while (true)
        {
            var result = await TryRunAsync(group, step, until);
            if (result.Status == CommandStatus.Ok) return result;
            if (worker.Now >= until)
                throw new StepFailedException(StepFailure.Unanswered, $"group {group} kept answering {result.Status}");
            await worker.DelayAsync(RetryAfter * 4);
        }
    }

    /// <summary>
    /// Sends a step and returns the group's first answer, which is either Ok or a reason to propose the step again
    /// later.
    /// </summary>
    public async Task<CommandResult> TryRunAsync(GroupId group, GroupCommand step, MonotonicTime until)
    {
        (var result, LastIndex) = await AskAsync(group, until,
            (deadline, completed) => calls.Call(group, step, deadline, CallRetry.UntilAnswered, completed));
        return result.Status switch
        {
            CommandStatus.Aborted =>
                throw new StepFailedException(StepFailure.Ended, $"group {group} has ended the hand-off"),
            CommandStatus.FailedPrecondition or CommandStatus.InvalidArgument =>
                throw new StepFailedException(StepFailure.Refused, result.DescribeRefusal()),
            _ => result,
        };
    }

    /// <summary>Sends a step without repeating it. Returns null unless the group accepts it in time.</summary>
    public Task<(CommandResult Result, LogIndex Index)?> TryOnceAsync(GroupId group, GroupCommand step,
        TimeSpan timeout)
    {
        var answer = new TaskCompletionSource<(CommandResult, LogIndex)?>();
        if (!IsLeading) answer.SetResult(null);
        else
            calls.Call(group, step, worker.Now + timeout, CallRetry.WhenRefused, (index, result, error) => worker.Post(
                () => answer.SetResult(error is null && result.Status == CommandStatus.Ok ? (result, index) : null)));
        return answer.Task;
    }

    /// <summary>Reads the ranges that each group owns, linearizably for each group.</summary>
    public async Task<List<RangeDescriptor>> ReadOwnedRangesAsync(ClusterMap map)
    {
        var ranges = new List<RangeDescriptor>();
        foreach (var group in map.Groups) ranges.AddRange(await ReadOwnedRangesAsync(group.Id));
        return ranges;
    }

    public async Task<IEnumerable<RangeDescriptor>> ReadOwnedRangesAsync(GroupId group) =>
        (await ReadRangeListAsync(group)).Ranges.Select(RangeDescriptorCodec.FromRecord);

    public async Task<RangeList> ReadRangeListAsync(GroupId group)
    {
        var (result, _) = await AskAsync(group, worker.Now + CallTimeout, (deadline, completed) =>
            calls.ListRanges(group, deadline, completed));
        return RangeList.Parser.ParseFrom(result.Response ?? []);
    }

    /// <summary>Returns null if the group was removed.</summary>
    public async Task<CopyCount?> CountCopiesAsync(GroupId group, LogIndex index, MonotonicTime until)
    {
        var (result, _) =
            await AskAsync(group, until, (deadline, completed) => calls.CountCopies(group, index, deadline, completed));
        return result.Succeeded ? CopyCount.Parser.ParseFrom(result.Response ?? []) : null;
    }

    private async Task<(CommandResult Result, LogIndex Index)> AskAsync(GroupId group, MonotonicTime until,
        Action<MonotonicTime, Action<LogIndex, CommandResult, NodeError?>> send)
    {
        while (true)
        {
            if (!IsLeading) throw new StepFailedException(StepFailure.Outdated, "this node no longer leads the group");
            var answer = new TaskCompletionSource<(CommandResult, LogIndex, NodeError?)>();
            var deadline = worker.Now + CallTimeout;
            send(deadline, (index, result, error) => worker.Post(() => answer.SetResult((result, index, error))));
            var (answered, at, failure) = await answer.Task;
            if (failure is null) return (answered, at);
            if (worker.Now >= until)
                throw new StepFailedException(StepFailure.Unanswered,
                    $"group {group} did not respond: {failure.Message}");
            await worker.DelayAsync(RetryAfter * 4);
        }
    }
}
