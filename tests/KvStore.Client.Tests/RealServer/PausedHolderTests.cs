using System.Collections.Concurrent;
using System.Reflection;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal.Leases;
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

    public static IEnumerable<object[]> LossesOfJobs =>
        from pausedAfter in new[] { typeof(AcquireLockRequest), typeof(TransactionRequest) }
        from renewal in new[] { KvLockRenewal.Automatic, KvLockRenewal.None }
        from expiresLeases in new[] { false, true }
        select new object[] { pausedAfter, renewal, expiresLeases };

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

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_permit_that_was_lost_while_the_gate_was_released_is_acquired_again(bool expiresLeases)
    {
        _clock.ExpiresLeases = expiresLeases;
        var other = await new KvSemaphore(Root, _name, 1).AcquireAsync(Long);
        await using var client = Connect(pausedAfter: typeof(LeaseRevokeRequest));
        var waiting = new KvSemaphore(client, _name, 1).AcquireAsync(Long);
        await Patiently.UntilAsync(
            async () => (await Root.Locks.DescribeAsync(other.Name)).WaitingCount == 1, "the client waits");
        await other.ReleaseAsync();
        AssertHeld((await waiting.WaitAsync(Patiently.Limit)).SafeFor);
    }

    [Theory]
    [InlineData(typeof(AcquireLockRequest))]
    [InlineData(typeof(TransactionRequest))]
    public async Task A_job_that_was_lost_is_taken_again_and_keeps_its_attempt(Type pausedAfter)
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        await using var client = Connect(pausedAfter);
        var job = await new KvWorkQueue(client, _name).TakeAsync(Long).WaitAsync(Patiently.Limit);
        AssertHeld(job.SafeFor);
        Assert.Equal(1, job.Attempt);
    }

    [Theory, MemberData(nameof(LossesOfJobs))]
    public async Task TryTake_does_not_report_a_job_as_unavailable_because_it_has_lost_its_own_lock(Type pausedAfter,
        KvLockRenewal renewal, bool expiresLeases)
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        _clock.ExpiresLeases = expiresLeases;
        await using var client = Connect(pausedAfter);

        var job = await new KvWorkQueue(client, _name).TryTakeAsync(Long with { Renewal = renewal });

        AssertHeld(Assert.IsType<KvWorkItem>(job).SafeFor);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task TryTake_through_a_decorator_releases_its_lost_lock(bool expiresLeases)
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        _clock.ExpiresLeases = expiresLeases;
        await using var client = Connect(pausedAfter: typeof(TransactionRequest));

        var job = await new KvWorkQueue(Decorator.Of(client), _name).TryTakeAsync(Long);

        AssertHeld(Assert.IsType<KvWorkItem>(job).SafeFor);
    }

    [Fact]
    public async Task TryAcquire_is_not_refused_because_of_its_own_lost_lease()
    {
        _clock.ExpiresLeases = true;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));

        var held = await client.Locks.TryAcquireAsync(_name, Long);

        AssertHeld(Assert.IsType<KvLock>(held).SafeFor);
    }

    [Fact]
    public async Task A_limited_wait_is_not_spent_behind_its_own_lost_lease()
    {
        _clock.ExpiresLeases = true;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));

        var acquiring = client.Locks.AcquireAsync(_name, Long with { Wait = 2 * Pause });

        AssertHeld((await acquiring.WaitAsync(Patiently.Limit)).SafeFor);
    }

    [Fact]
    public async Task A_generator_gets_its_only_worker_number_back_after_a_pause()
    {
        _clock.ExpiresLeases = true;
        await using var client = Connect(pausedAfter: null);
        await using var ids = new KvUniqueIds(client, _name, workers: 1, Long);
        var before = await ids.NextAsync();

        _clock.Jump();

        Assert.True(await ids.NextAsync() > before);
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

    [Theory, MemberData(nameof(LossesOfJobs))]
    public async Task TryTake_fails_if_every_lock_is_lost(Type pausedAfter, KvLockRenewal renewal, bool expiresLeases)
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        (_clock.PausesMax, _clock.ExpiresLeases) = (20, expiresLeases);
        await using var client = Connect(pausedAfter);

        await Assert.ThrowsAsync<KvTimeoutException>(
            () => new KvWorkQueue(client, _name).TryTakeAsync(Long with { Renewal = renewal }));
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

    /// <summary>An application's own implementation of the client, which forwards every call.</summary>
    public class Decorator : DispatchProxy
    {
        private IKvClient? _inner;

        public static IKvClient Of(IKvClient inner)
        {
            var proxy = Create<IKvClient, Decorator>();
            ((Decorator)proxy)._inner = inner;
            return proxy;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            targetMethod!.Invoke(_inner, args);
    }

    /// <summary>By default, jumps without firing a timer, as a process sees it directly after a pause.</summary>
    private sealed class PausedClock : TimeProvider
    {
        private readonly ConcurrentQueue<Action> _expiryChecks = new();
        private int _jumps;

        /// <summary>Whether a jump fires the expiry timers of leases. The cluster still has those leases.</summary>
        public bool ExpiresLeases { get; set; }

        public int PausesMax { get; set; } = 1;

        public Action? Paused { get; set; }

        public int Pauses => Math.Min(Volatile.Read(ref _jumps), PausesMax);

        public bool HasPaused => Pauses > 0;

        public void Jump()
        {
            Interlocked.Increment(ref _jumps);
            Paused?.Invoke();
            if (!ExpiresLeases) return;

            foreach (var check in _expiryChecks) check();
        }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            if (state is RenewedLease) _expiryChecks.Enqueue(() => callback(state));
            return base.CreateTimer(callback, state, dueTime, period);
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
