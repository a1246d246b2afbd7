using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.Storage.Engine;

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
            completed => calls.Query(group, new GroupQuery { IndexStep = step }, deadline, completed));
        var reply = IndexStepReply.Parser.ParseFrom(result.Response);
        return new IndexStepResult(reply.Records, reply.NextKey.IsEmpty ? null : reply.NextKey, reply.Failure);
    }

    /// <summary>Returns the first possible key from a position on, which a command accepts as a bound.</summary>
    public static ByteString Bound(ReadOnlySpan<byte> position) => ByteString.CopyFrom(
        position.Length <= CommandLimits.KeyBytesMax ? position
            : KeyBounds.Prefix(position[..CommandLimits.KeyBytesMax]).End.Span);
}
