using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Tests taking a job when the write that counts its attempt is refused for lack of space. Depending on the case, the
/// worker either retries that write or runs the job without counting the attempt.
/// </summary>
public sealed class RefusedStartTests(SingleNode node) : CrossRangeTest(node)
{
    private static readonly KvLockOptions Long = new() { TimeToLive = Hour };

    private readonly string _name = Guid.NewGuid().ToString();

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public async Task Only_a_single_attempt_waits_for_space(int maxAttempts, bool isCounted)
    {
        await using var client = Connect(new RefusedOnce(), KvTransport.Unary);
        var id = await new KvWorkQueue(Client, _name).EnqueueAsync("job");

        Assert.NotNull(await new KvWorkQueue(client, _name, new() { MaxAttempts = maxAttempts }).TryTakeAsync(Long));

        Assert.Equal(isCounted, (await Client.GetAsync($"queue/{_name}/jobs/{id}"))!.Value.Version > 1);
    }

    [Fact]
    public async Task A_job_that_its_earlier_worker_can_still_end_does_not_run_uncounted()
    {
        await using var client = Connect(new RefusedOnce(), KvTransport.Unary);
        var queue = new KvWorkQueue(Client, _name);
        var id = await queue.EnqueueAsync("job");
        var lost = await queue.TakeAsync(Long);
        await Client.Leases.RevokeAsync((await Client.Locks.DescribeAsync($"queue/{_name}/jobs/{id}")).Holder!.Lease);

        var next = new KvWorkQueue(client, _name);
        Assert.Null(await next.TryTakeAsync(Long));

        Assert.NotNull(await next.TryTakeAsync(Long));
        await Assert.ThrowsAsync<KvFencedException>(() => lost.CompleteAsync());
    }

    private sealed class RefusedOnce : Interceptor
    {
        private int _transactions;

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            if (request is not TransactionRequest || ++_transactions > 1) return continuation(request, context);
            var full = new Error
            {
                Code = ErrorCode.ResourceExhausted, Reason = ErrorReason.DiskFull, RetryAfterMs = 1,
            };
            throw new RpcException(new Status(StatusCode.ResourceExhausted, ""),
                new Metadata { { FailureReader.ErrorTrailer, full.ToByteArray() } });
        }
    }
}
