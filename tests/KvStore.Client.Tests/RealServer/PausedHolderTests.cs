using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.Client.Tests.RealServer;

/// <summary>Pauses a client for longer than its TTL, just before it would hand out a lock.</summary>
public sealed class PausedHolderTests(SingleNode node) : SharedNode(node)
{
    private static readonly KvLockOptions Long = new() { TimeToLive = TimeSpan.FromHours(1) };

    private readonly string _name = $"p{Guid.NewGuid():N}";
    private readonly PausedClock _clock = new();

    [Fact]
    public async Task A_lock_that_was_lost_is_acquired_again()
    {
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        AssertHeld((await client.Locks.AcquireAsync(_name, Long)).SafeFor);
    }

    [Fact]
    public async Task A_leadership_that_was_lost_is_won_again()
    {
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        AssertHeld((await client.Elections.CampaignAsync(_name, "", Long)).SafeFor);
    }

    [Fact]
    public async Task A_permit_that_was_lost_while_the_gate_was_released_is_acquired_again()
    {
        var other = await new KvSemaphore(Root, _name, 1).AcquireAsync(Long);
        await using var client = Connect(pausedAfter: typeof(LeaseRevokeRequest));
        var waiting = new KvSemaphore(client, _name, 1).AcquireAsync(Long);
        await Patiently.UntilAsync(
            async () => (await Root.Locks.DescribeAsync(other.Name)).WaitingCount == 1, "the client waits");
        await other.ReleaseAsync();
        AssertHeld((await waiting.WaitAsync(Patiently.Limit)).SafeFor);
    }

    [Theory]
    [InlineData(typeof(AcquireLockRequest), 1)]
    [InlineData(typeof(TransactionRequest), 2)]
    public async Task A_job_that_was_lost_is_taken_again(Type pausedAfter, int attempt)
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        await using var client = Connect(pausedAfter);
        var job = await new KvWorkQueue(client, _name).TakeAsync(Long).WaitAsync(Patiently.Limit);
        AssertHeld(job.SafeFor);
        Assert.Equal(attempt, job.Attempt);
    }

    [Fact]
    public async Task TryAcquire_fails_if_every_lease_is_lost()
    {
        _clock.PausesMax = 20;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        var error = await Assert.ThrowsAsync<KvTimeoutException>(() => client.Locks.TryAcquireAsync(_name, Long));
        Assert.Contains("expired 3 times", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_semaphore_without_a_time_limit_outlasts_many_lost_leases()
    {
        _clock.PausesMax = 10;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        AssertHeld((await new KvSemaphore(client, _name, 1).AcquireAsync(Long)).SafeFor);
    }

    [Fact]
    public async Task TryTake_fails_if_every_lock_is_lost_while_its_job_starts()
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        _clock.PausesMax = 20;
        await using var client = Connect(pausedAfter: typeof(TransactionRequest));
        await Assert.ThrowsAsync<KvTimeoutException>(() => new KvWorkQueue(client, _name).TryTakeAsync(Long));
    }

    [Fact]
    public async Task A_cancelled_take_stops_granting_leases_that_are_lost()
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        using var abandoned = new CancellationTokenSource();
        (_clock.PausesMax, _clock.Paused) = (20, abandoned.Cancel);
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            new KvWorkQueue(client, _name).TakeAsync(Long with { Renewal = KvLockRenewal.None }, abandoned.Token));
        Assert.Equal(1, _clock.Pauses);
    }

    [Fact]
    public async Task A_singleton_does_not_start_if_its_leadership_was_lost_while_it_was_created()
    {
        await using var client = Connect(pausedAfter: null);
        var started = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Services.AddSingleton<IKvClient>(client).AddSingleton(_clock).AddSingleton(started)
            .AddKvStoreSingleton<Worker>(options => options.TimeToLive = TimeSpan.FromSeconds(2));
        using var host = builder.Build();
        await host.StartAsync();
        Assert.False(await started.Task.WaitAsync(Patiently.Limit));
        await host.StopAsync();
    }

    private static TimeSpan Pause => 2 * Long.TimeToLive;

    private void AssertHeld(TimeSpan safeFor) => Assert.Equal((true, true), (_clock.HasPaused, safeFor.Ticks > 0));

    private KvClient Connect(Type? pausedAfter) => new([Endpoint],
        new KvClientOptions { Timeout = Patiently.Limit, TimeProvider = _clock, Transport = KvTransport.Unary },
        address => new InterceptedChannel(address, new Pauser(_clock, pausedAfter)));

    /// <summary>Jumps without firing a timer, which is what a process sees directly after a pause.</summary>
    private sealed class PausedClock : TimeProvider
    {
        private int _jumps;

        public int PausesMax { get; set; } = 1;

        public Action? Paused { get; set; }

        public int Pauses => Math.Min(Volatile.Read(ref _jumps), PausesMax);

        public bool HasPaused => Pauses > 0;

        public void Jump()
        {
            Interlocked.Increment(ref _jumps);
            Paused?.Invoke();
        }

        public override long GetTimestamp() =>
            base.GetTimestamp() + (Pauses * (long)Pause.TotalSeconds * TimestampFrequency);
    }

    private sealed class Pauser(PausedClock clock, Type? requestType) : Interceptor
    {
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            var call = continuation(request, context);
            return new(AnswerAsync(), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);

            async Task<TResponse> AnswerAsync()
            {
                var response = await call;
                if (typeof(TRequest) == requestType) clock.Jump();
                return response;
            }
        }
    }

    /// <summary>Reports whether the first instance that runs is the one whose creation was paused.</summary>
    private sealed class Worker : IKvSingletonWorker
    {
        private readonly TaskCompletionSource<bool> _started;
        private readonly bool _wasPaused;

        public Worker(PausedClock clock, TaskCompletionSource<bool> started)
        {
            (_started, _wasPaused) = (started, !clock.HasPaused);
            clock.Jump();
        }

        public Task RunAsync(KvFence fence, CancellationToken cancellationToken) =>
            Task.FromResult(_started.TrySetResult(_wasPaused));
    }
}
