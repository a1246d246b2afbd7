using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal;
using KvStore.Client.Transactions;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;

namespace KvStore.Client.Tests.RealServer;

public sealed class ErrorReasonTests(SingleNode node) : SharedNode(node)
{
    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(7654);

    [Fact]
    public async Task A_refusal_has_its_reason()
    {
        var twice = await Assert.ThrowsAsync<KvInvalidArgumentException>(async () =>
            await Client.Transaction().Then(KvOperation.Put("a", "1"), KvOperation.Put("a", "2")).CommitAsync());
        Assert.Equal(KvErrorReason.DuplicateKey, twice.Reason);
    }

    [Fact]
    public void The_node_the_protocol_and_the_SDK_number_the_reasons_alike()
    {
        static IEnumerable<string> Members<T>() where T : struct, Enum =>
            Enum.GetValues<T>().Select(reason => $"{reason}={reason:d}");

        Assert.Equal(Members<ErrorReason>(), Members<NodeErrorReason>());
        Assert.Equal(Members<ErrorReason>().Skip(2), Members<KvErrorReason>().Skip(1));
        Assert.Equal(KvErrorReason.None, Failure.From(new Error { Reason = (ErrorReason)999 }).Reason);
    }

    /// <summary>
    /// FutureRevision is the only special case. Its exception is transient because the revision may be reached later,
    /// but the SDK does not retry the call.
    /// </summary>
    [Fact]
    public void An_exception_is_transient_exactly_if_the_SDK_retries_its_error() =>
        Assert.All(Enum.GetValues<ErrorCode>().Select(code => Failure.From(new Error { Code = code })),
            failure => Assert.Equal(failure.IsTransient || failure.Code == ErrorCode.FutureRevision,
                FailureTranslation.ToException(failure, "", KvOutcome.NotApplied).IsTransient));

    [Theory]
    [InlineData("Scan")]
    [InlineData("Leader")]
    [InlineData("Observe")]
    [InlineData("ReadRange")]
    public async Task A_retry_waits_as_long_as_the_node_asks(string method)
    {
        var clock = new SkippedWait();
        await using var client = new KvClient([Endpoint], new() { Timeout = Patiently.Limit, TimeProvider = clock },
            address => new InterceptedChannel(address, new RefusedOnce(method)));
        var range = (await client.Cluster.MapAsync()).Ranges[0];
        await (method switch
        {
            "Scan" => client.CountAsync(KvRange.Prefix(Prefix)),
            "Leader" => client.Elections.LeaderAsync(Prefix),
            "Observe" => client.Elections.ObserveAsync(Prefix).FirstAsync().AsTask(),
            _ => (Task)client.Cluster.ReadRangeAsync(range).FirstAsync().AsTask(),
        });
        Assert.True(clock.HasSkipped);
    }

    /// <summary>A clock on which a timer that is set for <see cref="RetryAfter"/> fires immediately.</summary>
    private sealed class SkippedWait : TimeProvider
    {
        public bool HasSkipped { get; private set; }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            if (dueTime == RetryAfter) (HasSkipped, dueTime) = (true, TimeSpan.Zero);
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }

    private sealed class RefusedOnce(string method) : Interceptor
    {
        private bool _hasRefused;

        private static RpcException Overloaded =>
            Errors.ToRpc(new NodeError(NodeErrorCode.ResourceExhausted, "overloaded") { RetryAfter = RetryAfter });

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation) =>
            Refuses(context.Method) ? throw Overloaded : continuation(request, context);

        public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
            TRequest request, ClientInterceptorContext<TRequest, TResponse> context,
            AsyncServerStreamingCallContinuation<TRequest, TResponse> continuation) => Refuses(context.Method)
            ? new(new Refusal<TResponse>(), Task.FromResult(new Metadata()), () => default, () => [], () => { })
            : continuation(request, context);

        private bool Refuses(IMethod called) => called.Name == method && !Interlocked.Exchange(ref _hasRefused, true);

        private sealed class Refusal<T> : IAsyncStreamReader<T>
        {
            public T Current => throw Overloaded;

            public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromException<bool>(Overloaded);
        }
    }
}
