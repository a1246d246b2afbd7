using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.RealServer;

/// <summary>The calls of one client on one key take effect in the order in which they were started.</summary>
public sealed class KeyOrderTests(SingleNode node) : SharedNode(node)
{
    [Theory]
    [InlineData(KvTransport.Session, 1), InlineData(KvTransport.Session, 2)]
    [InlineData(KvTransport.Unary, 3), InlineData(KvTransport.Unary, 4)]
    public async Task Calls_that_are_not_awaited_have_the_results_of_sequential_ones(KvTransport transport, int seed)
    {
        // The client is new, so its first calls start before it has a cluster map or a session.
        var faults = new Faults(seed);
        await using var client = new KvClient([Endpoint], new() { Transport = transport, Timeout = Patiently.Limit },
            url => new InterceptedChannel(url, faults));
        var (random, calls, expected) = (new Random(seed), new List<Task<long?>>(), new List<long?>());
        long? model = null;

        for (var kind = seed; calls.Count < 300; kind = random.Next(3) == 0 ? random.Next(5) : kind)
        {
            var number = random.Next(1, 100);
            calls.Add(CallAsync(client, kind, number));
            model = kind switch { 0 => number, 1 or 2 => (model ?? 0) + number, 3 => null, _ => model };
            expected.Add(model);
        }

        Assert.Equal(expected, await Task.WhenAll(calls));
        Assert.Equal(transport == KvTransport.Unary, faults.SharedCalls > 0);
    }

    [Fact]
    public async Task A_cancelled_call_holds_up_no_later_one()
    {
        using var cancellation = new CancellationTokenSource();
        var cancelled = Enumerable.Range(0, 20)
            .Select(i => Client.PutAsync("key", $"{i}", null, cancellation.Token).AsTask()).ToList();
        var last = Client.PutAsync("key", "last");

        await cancellation.CancelAsync();

        await last;
        await ((Task)Task.WhenAll(cancelled)).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.Equal("last", await Client.GetStringAsync("key"));
    }

    /// <summary>Returns the key's value after the call.</summary>
    private async Task<long?> CallAsync(KvClient client, int kind, int number)
    {
        switch (kind)
        {
            case 0:
                await client.PutAsync(Prefix, $"{number}");
                return number;
            case 1: return (await client.UpdateAsync(Prefix, KvUpdate.Increment(number))).Number;
            case 2: return (await client.IncrementAsync(Prefix, number)).Value;
            case 3:
                await client.DeleteAsync(Prefix);
                return null;
            default: return await client.GetAsync(Prefix) is { } entry ? long.Parse(entry.Value.Span, null) : null;
        }
    }

    /// <summary>Loses some unary requests of keys, and some of their responses.</summary>
    private sealed class Faults(int seed) : Interceptor
    {
        private readonly Random _random = new(seed);
        private int _sharedCalls;

        public int SharedCalls => _sharedCalls;

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            if (request is WriteInOrderRequest) Interlocked.Increment(ref _sharedCalls);
            int fault;
            lock (_random) fault = _random.Next(12);
            if (fault > 1 || context.Method.ServiceName != Kv.Descriptor.FullName)
                return continuation(request, context);
            return new(LoseAsync(), Task.FromResult(new Metadata()), () => Status.DefaultSuccess, () => [], () => { });

            async Task<TResponse> LoseAsync()
            {
                if (fault == 1) await continuation(request, context);
                throw new RpcException(new Status(StatusCode.Unavailable, "lost"));
            }
        }
    }
}
