using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Tests that a job with <c>MaxAttempts</c> = 1 still runs if its attempt was counted but the job never reached a
/// handler.
/// </summary>
public sealed class UndeliveredJobTests(SingleNode node) : CrossRangeTest(node)
{
    private static readonly KvLockOptions Long = new() { TimeToLive = Hour };
    private static readonly KvWorkQueueOptions OneAttempt = new() { MaxAttempts = 1 };

    private readonly string _name = Guid.NewGuid().ToString();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_hosted_worker_that_stops_or_cannot_create_its_handler_keeps_the_attempts(bool failsToCreate)
    {
        var queue = new KvWorkQueue(Client, _name, OneAttempt);
        for (var i = 0; i < 8; i++) await queue.EnqueueAsync("job");
        // In the second round, the worker takes jobs that the first round has returned to the queue.
        for (var round = 0; round < 2; round++)
        {
            var stopping = new TaskCompletionSource<Task>(TaskCreationOptions.RunContinuationsAsynchronously);
            // Intercept the worker's first transaction, which counts the attempts of the jobs that it has taken.
            var start = new Before<TransactionRequest>();
            await using var client = Connect(start, KvTransport.Unary);
            await using var services = new ServiceCollection().AddSingleton<IKvClient>(client)
                .AddScoped<Handler>(_ =>
                {
                    start.Action();
                    throw new InvalidOperationException("The handler cannot be created.");
                })
                .AddKvStoreQueueWorker<Handler>(_name,
                    options => (options.Concurrency, options.Queue, options.TimeToLive) = (8, OneAttempt, Hour))
                .BuildServiceProvider();
            var worker = services.GetRequiredService<IHostedService>();
            // The action must wait until StartAsync has returned. The worker already runs before that, but StopAsync
            // would have no effect yet.
            using var started = new ManualResetEventSlim();
            start.IsEnabled = !failsToCreate;
            start.Action = () =>
            {
                started.Wait();
                stopping.TrySetResult(worker.StopAsync(default));
            };
            await worker.StartAsync(default);
            started.Set();
            await stopping.Task.Unwrap().WaitAsync(Patiently.Limit);
        }
        for (var i = 0; i < 8; i++) Assert.Equal(1, (await queue.TryTakeAsync(Long))?.Attempt);
    }

    [Fact]
    public async Task A_cancelled_wait_for_a_scheduled_job_keeps_the_attempt()
    {
        var scheduler = new KvScheduler(Client, _name);
        await scheduler.ScheduleAsync("job", KvSchedule.Once(DateTimeOffset.UnixEpoch) with { MaxAttempts = 1 });
        using var stop = new CancellationTokenSource();
        await using (var client = Connect(new Before<TransactionRequest> { Action = stop.Cancel }, KvTransport.Unary))
            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                () => new KvScheduler(client, _name).TakeAsync(Long, stop.Token));
        Assert.Equal(1, (await scheduler.TryTakeAsync(Long))?.Attempt);
    }

    [Fact]
    public async Task A_wait_that_is_cancelled_while_its_job_is_being_locked_releases_the_lock()
    {
        await new KvWorkQueue(Client, _name).EnqueueAsync("job");
        using var stop = new CancellationTokenSource();
        await using (var client = Connect(new Before<AcquireLockRequest> { Action = stop.Cancel }, KvTransport.Unary))
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                () => new KvWorkQueue(client, _name).TakeAsync(Long, stop.Token));
        }
        Assert.Equal(1, (await new KvWorkQueue(Client, _name).TryTakeAsync(Long))?.Attempt);
    }

    private sealed class Handler : IKvJobHandler
    {
        public Task HandleAsync(KvWorkItem job, CancellationToken cancellationToken) => Task.CompletedTask;
    }

    /// <summary>Runs an action before each request of one type.</summary>
    private sealed class Before<T> : Interceptor
    {
        public Action Action { get; set; } = () => { };

        public bool IsEnabled { get; set; } = true;

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            if (IsEnabled && request is T) Action();
            return continuation(request, context);
        }
    }
}
