using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Indexes;
using KvStore.Client.Recipes;
using KvStore.Node;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Requests;

namespace KvStore.Client.Tests.RealServer;

/// <summary>Tests that recipes give up when a retry can never succeed.</summary>
public sealed class BoundedRetryTests(SingleNode node) : SharedNode(node)
{
    [Fact]
    public async Task A_rate_limiter_refuses_a_count_that_the_server_cannot_increment()
    {
        await new KvRateLimiter(Client, "limit", 5, TimeSpan.FromHours(1)).TryAcquireAsync();
        var stored = await Client.ScanAsync(KvRange.All).SingleAsync();
        await Client.PutAsync(stored.Key, stored.ValueText + "\0");
        using var limit = new CancellationTokenSource(Patiently.Limit);
        await Assert.ThrowsAsync<KvPreconditionFailedException>(() =>
            new KvRateLimiter(Client, "limit", 5, TimeSpan.FromHours(1)).TryAcquireAsync(1, limit.Token));
    }

    [Fact]
    public async Task A_rate_limiter_whose_window_is_refused_leaves_no_lease()
    {
        await Client.Indexes.CreateAsync(new("limits/", "name", new KvIndexField("/name")));
        var before = await Root.Leases.ListAsync().ToListAsync();
        await Assert.ThrowsAsync<KvPreconditionFailedException>(() =>
            new KvRateLimiter(Client, "limit", 5, TimeSpan.FromHours(1)).TryAcquireAsync());
        Assert.Empty((await Root.Leases.ListAsync().ToListAsync()).Except(before));
    }

    [Fact]
    public async Task A_take_fails_if_every_new_lease_ends_before_it_holds_a_lock()
    {
        await using var client = new KvClient([Endpoint], new() { Timeout = Patiently.Limit },
            address => new InterceptedChannel(address, new EndedLeases()));
        var scheduler = new KvScheduler(client.WithPrefix(Prefix), "jobs");
        await scheduler.ScheduleAsync("job", KvSchedule.Once(DateTimeOffset.UnixEpoch));
        await Assert.ThrowsAsync<KvLeaseNotFoundException>(() => scheduler.TryTakeAsync().WaitAsync(Patiently.Limit));
    }

    private sealed class EndedLeases : Interceptor
    {
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation) => request is AcquireLockRequest
            ? throw Errors.ToRpc(new NodeError(NodeErrorCode.LeaseNotFound, "the lease has expired"))
            : continuation(request, context);
    }
}
