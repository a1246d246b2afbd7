using KvStore.Node.Calls;
using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.StateMachine.Commands;

namespace KvStore.Node.Tests.Memory;

public sealed class LargeReplyTests
{
    [Fact]
    public void A_reply_that_exceeds_a_frame_becomes_an_error_with_an_unknown_outcome()
    {
        var result = default(CommandResult) with { Response = new byte[ITransport.ContentBytesMax + 1] };

        var reply = CallCodec.Reply(call: 1, new LogIndex(7), result, error: null);

        Assert.True(reply.Error.OutcomeUnknown);
        Assert.Empty(reply.Response);
    }
}
