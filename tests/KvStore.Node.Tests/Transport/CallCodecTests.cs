using KvStore.Node.Calls;
using KvStore.StateMachine.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Transport;

public sealed class CallCodecTests
{
    [Fact]
    public void The_stored_result_of_a_compare_and_swap_refuses_the_call()
    {
        var stored = new CommandResult(CommandStatus.Mismatch, default) { Current = default(KeyValue) };
        var reply = CallCodec.Reply(call: 1, index: default, stored, error: null);
        Assert.Equal(NodeErrorCode.InvalidArgument, CallCodec.Error(reply.Error).Code);
    }
}
