using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Memory;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Memory;
using KvStore.Simulation.World;

namespace KvStore.Server.Tests.Memory;

public sealed class ForwardedMessageStreamTests : ITimeSource
{
    public MonotonicTime Now => default;

    [Theory, InlineData(0.7, null), InlineData(0.85, StatusCode.ResourceExhausted)]
    public async Task A_large_response_is_relayed_only_if_its_copies_fit(double live, StatusCode? refusal)
    {
        var gauge = new DrivenGauge { LimitBytes = 512 << 20, Live = live, Garbage = 0.1 };
        var budget = new MemoryBudget(
            MemoryPlan.For(gauge.LimitBytes), new MemoryPressure(new NodeId(1)) { Gauge = gauge }, this);
        byte[] headerOf20MiB = [0, 0x01, 0x40, 0, 0];
        await using var stream =
            new ForwardedMessageStream(new MemoryStream(headerOf20MiB), new CallMemory(budget, null).Response);

        var failure = await Record.ExceptionAsync(() => stream.ReadExactlyAsync(new byte[5]).AsTask());

        Assert.Equal(refusal, ((RpcException?)failure)?.StatusCode);
    }
}
