using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Transactions.Turns;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>A call whose last attempts are cut off by the deadline reports why the earlier ones failed.</summary>
public sealed class TimeoutCauseTests(SingleNode node) : CrossRangeTest(node)
{
    [Theory]
    [InlineData("Put")]
    [InlineData("Scan")]
    [InlineData("Grant")]
    public async Task A_timeout_names_the_earlier_refusal(string method)
    {
        var calls = new RefusedThenLate(method);
        var options = new KvClientOptions
        {
            Timeout = Patiently.Limit, Transport = KvTransport.Unary, TimeProvider = calls.Clock,
        };
        await using var client =
            new KvClient([Node.Endpoint], options, address => new InterceptedChannel(address, calls));
        var error = await Assert.ThrowsAsync<KvTimeoutException>(() => method switch
        {
            "Put" => client.PutAsync("a", "1").AsTask(),
            "Scan" => client.CountAsync(KvRange.Prefix("a/")),
            _ => client.Leases.GrantUnattendedAsync(Hour),
        });
        Assert.Equal(KvErrorReason.DiskFull, error.Reason);
        Assert.Equal(1, error.Message.AsSpan().Count("nearly full"));
    }

    [Fact]
    public async Task A_timeout_of_the_wait_for_a_turn_names_a_refusal_during_the_wait()
    {
        var (calls, time) = (new RefusedThenLate("Put"), new ManualTimeProvider());
        await using var client = new KvClient([Node.Endpoint],
            new KvClientOptions { Timeout = Patiently.Limit, Transport = KvTransport.Unary },
            address => new InterceptedChannel(address, calls)) { HotKeys = new HotKeys(time) };
        await client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            if (tx.Attempt == 1) await StoreAsync("0", "a");
        });
        var proceed = new TaskCompletionSource();
        var holder = client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            await proceed.Task;
        });
        var timeout = TimeSpan.FromMilliseconds(200);
        var waiter = client.RunAsync(tx => tx.IncrementAsync("a").AsTask(), new KvRunOptions { Timeout = timeout });
        await Assert.ThrowsAsync<KvResourceExhaustedException>(
            async () => await client.PutAsync("b", "1", new KvWriteOptions { FailsWithoutSpace = true }));
        time.AdvanceTo(timeout);
        Assert.Equal(KvErrorReason.DiskFull, (await Assert.ThrowsAsync<KvTimeoutException>(() => waiter)).Reason);
        proceed.SetResult();
        await holder;
    }

    private sealed class RefusedThenLate(string method) : Interceptor
    {
        private int _attempts;

        public ClientClock Clock { get; } = new();

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            if (context.Method.Name != method) return continuation(request, context);
            if (++_attempts == 4) Clock.Advance(Patiently.Limit);
            if (_attempts > 1) throw new RpcException(new Status(StatusCode.DeadlineExceeded, ""));
            var full = new Error
            {
                Code = ErrorCode.ResourceExhausted,
                Reason = ErrorReason.DiskFull,
                Message = "the disk of node 1 is nearly full",
            };
            throw new RpcException(new Status(StatusCode.ResourceExhausted, ""),
                new Metadata { { FailureReader.ErrorTrailer, full.ToByteArray() } });
        }
    }
}
