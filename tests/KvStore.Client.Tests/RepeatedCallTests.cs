using Grpc.Core;
using Grpc.Core.Interceptors;

namespace KvStore.Client.Tests;

public sealed class RepeatedCallTests
{
    [Fact]
    public async Task An_attempt_that_ends_cancelled_though_its_caller_did_not_cancel_is_made_again()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        var broken = new FirstCancelled("/kvstore.v1.Lease/Grant");
        var options = new KvClientOptions { Timeout = TimeSpan.FromSeconds(60) };
        await using var client = new KvClient(cluster.Addresses.Values, options, Open);
        Assert.False((await client.Leases.GrantUnattendedAsync(TimeSpan.FromSeconds(10))).IsNone);
        Assert.True(broken.HasCancelled);

        ChannelBase Open(string address) => new InterceptedChannel(address, broken);
    }

    private sealed class FirstCancelled(string method) : Interceptor
    {
        public bool HasCancelled { get; private set; }

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
            TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            if (HasCancelled || context.Method.FullName != method) return continuation(request, context);
            HasCancelled = true;
            var cancelled = Task.FromCanceled<TResponse>(new CancellationToken(canceled: true));
            return new AsyncUnaryCall<TResponse>(
                cancelled, Task.FromResult(new Metadata()), () => Status.DefaultCancelled, () => [], () => { });
        }
    }
}
