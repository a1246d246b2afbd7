using KvStore.Node.Calls;
using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Writes;

/// <summary>Sends the steps that build or repair an index to the <see cref="IndexStepServer"/> of a leader.</summary>
internal static class IndexSteps
{
    /// <summary>Runs a step at the leader of the group that owns its records. Any node may call this.</summary>
    /// <exception cref="NodeException">The step may not have run. Unless the code is InvalidArgument, which means that
    /// the step is too large, it can be repeated with the current route.</exception>
    public static async Task<IndexStepResult> RunAsync(GroupCalls calls, GroupId group, IndexStep step,
        MonotonicTime deadline)
    {
        var result = await CallTasks.AskAsync(
            completed => calls.Query(group, new RangeCheck { IndexStep = step }, deadline, completed));
        var reply = IndexStepReply.Parser.ParseFrom(result.Response);
        return new IndexStepResult(reply.Records, reply.NextKey.IsEmpty ? null : reply.NextKey, reply.Failure);
    }
}
