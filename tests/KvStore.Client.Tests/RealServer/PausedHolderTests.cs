using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal.Leases;
using KvStore.Client.Internal.Locks;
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
    private readonly ConcurrentQueue<object> _sent = new();
    private Action<object>? _sending;

    public static IEnumerable<object[]> LossesOfJobs =>
        from pausedAfter in new[] { typeof(AcquireLockRequest), typeof(TransactionRequest) }
        from renewal in new[] { KvLockRenewal.Automatic, KvLockRenewal.None }
        from expiresLeases in new[] { false, true }
        select new object[] { pausedAfter, renewal, expiresLeases };

    public static IEnumerable<object[]> WorkersOfJobs =>
        from renewal in new[] { KvLockRenewal.Automatic, KvLockRenewal.None }
        from isDecorated in new[] { false, true }
        select new object[] { renewal, isDecorated };

    public static IEnumerable<object[]> RepeatedLosses =>
        from isDecorated in new[] { false, true }
        from losses in Enumerable.Range(LockAcquisition.LossesMax, 8)
        select new object[] { isDecorated, losses };

    [Theory, InlineData(false), InlineData(true)]
    public async Task Disposal_tries_to_revoke_a_lost_lease_and_does_not_throw(bool failsToRevoke)
    {
        if (failsToRevoke) RefuseFirstRevocationOfEachLostLease();
        _clock.ExpiresLeases = true;
        await using var client = Connect(pausedAfter: null);
        var lease = await client.Leases.GrantAsync(Long.TimeToLive);
        await client.PutAsync(_name, "alive", new KvWriteOptions { Lease = lease });

        _clock.Jump();
        await lease.DisposeAsync();

        Assert.Equal(failsToRevoke, await Root.GetAsync(_name) is not null);
    }

    [Fact]
    public async Task An_instance_stays_listed_while_it_replaces_its_lost_lease()
    {
        _clock.ExpiresLeases = true;
        await using var client = Connect(pausedAfter: null);
        await using var registration = await new KvServiceRegistry(client, $"{_name}/")
            .RegisterAsync("shop", "a", "address", timeToLive: Long.TimeToLive);
        var before = await Root.ScanAsync(KvRange.Prefix($"{_name}/")).SingleAsync();

        _clock.Jump();
        await registration.SetHealthAsync(KvServiceHealth.NotServing);

        var after = await Root.ScanAsync(KvRange.Prefix($"{_name}/")).SingleAsync();
        Assert.NotEqual(before.Lease, after.Lease);
        Assert.Equal(before.CreateRevision, after.CreateRevision);
    }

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

    [Theory, InlineData(2), InlineData(3), InlineData(8)]
    public async Task A_semaphore_is_not_refused_because_of_its_own_lost_gate(int permits)
    {
        var others = new List<KvLock>();
        while (others.Count < permits) others.Add(await new KvSemaphore(Root, _name, permits).AcquireAsync(Long));
        _clock.ExpiresLeases = true;
        await using var client = Connect(pausedAfter: typeof(LeaseRevokeRequest));
        var waiting = new KvSemaphore(client, _name, permits).AcquireAsync(Long with { Wait = Pause / 2 });
        foreach (var other in others)
            await Patiently.UntilAsync(
                async () => (await Root.Locks.DescribeAsync(other.Name)).WaitingCount == 1, "the client waits");

        await others[0].ReleaseAsync();

        AssertHeld((await waiting.WaitAsync(Patiently.Limit)).SafeFor);
    }

    [Theory, InlineData(1), InlineData(3)]
    public async Task A_semaphore_is_not_refused_because_the_revocation_of_its_lost_permit_has_failed(int permits)
    {
        var others = new List<KvLock>();
        while (others.Count < permits) others.Add(await new KvSemaphore(Root, _name, permits).AcquireAsync(Long));
        _clock.ExpiresLeases = true;
        RefuseFirstRevocationOfEachLostLease();
        await using var client = Connect(pausedAfter: typeof(LeaseRevokeRequest));
        var waiting = new KvSemaphore(client, _name, permits).AcquireAsync(Long with { Wait = Pause / 2 });
        foreach (var other in others)
            await Patiently.UntilAsync(
                async () => (await Root.Locks.DescribeAsync(other.Name)).WaitingCount == 1, "the client waits");

        await others[0].ReleaseAsync();

        AssertHeld((await waiting.WaitAsync(Patiently.Limit)).SafeFor);
    }

    [Fact]
    public async Task An_unlimited_wait_continues_if_its_lost_lease_cannot_be_revoked()
    {
        _clock.ExpiresLeases = true;
        _sending = request =>
        {
            if (request is LeaseRevokeRequest) throw Refusal();
        };
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));

        var acquiring = client.Locks.AcquireAsync(_name, Long);
        await Patiently.UntilAsync(async () => acquiring.IsCompleted
            || (await Root.Locks.DescribeAsync(_name)).WaitingCount == 1, "the client waits with a new lease");
        await Root.Leases.RevokeAsync((await Root.Locks.DescribeAsync(_name)).Holder!.Lease);

        AssertHeld((await acquiring.WaitAsync(Patiently.Limit)).SafeFor);
    }

    [Theory, MemberData(nameof(WorkersOfJobs))]
    public async Task A_take_that_fails_to_start_its_job_releases_its_lost_lock(KvLockRenewal renewal, bool isDecorated)
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        _clock.ExpiresLeases = true;
        _sending = request =>
        {
            if (request is not TransactionRequest || !_sent.Any(sent => sent is AcquireLockRequest)) return;
            _clock.Jump();
            throw Refusal();
        };
        await using var client = Connect(pausedAfter: null);
        var queue = new KvWorkQueue(isDecorated ? Decorator.Of<IKvClient>(client) : client, _name);

        await Assert.ThrowsAsync<KvPermissionDeniedException>(
            () => queue.TryTakeAsync(Long with { Renewal = renewal }));

        AssertHeld(Assert.IsType<KvWorkItem>(await new KvWorkQueue(Root, _name).TryTakeAsync(Long)).SafeFor);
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

        var job = await new KvWorkQueue(Decorator.Of<IKvClient>(client), _name).TryTakeAsync(Long);

        AssertHeld(Assert.IsType<KvWorkItem>(job).SafeFor);
    }

    [Theory, MemberData(nameof(RepeatedLosses))]
    public async Task A_take_without_a_time_limit_outlasts_many_lost_leases(bool isDecorated, int losses)
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        _clock.PausesMax = losses;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        var queue = new KvWorkQueue(isDecorated ? Decorator.Of<IKvClient>(client) : client, _name);

        var job = await queue.TakeAsync(Long).WaitAsync(Patiently.Limit);

        AssertHeld(job.SafeFor);
        Assert.Equal((losses, 1), (_clock.Pauses, job.Attempt));
    }

    [Theory, MemberData(nameof(RepeatedLosses))]
    public async Task A_scheduler_without_a_time_limit_outlasts_many_lost_leases(bool isDecorated, int losses)
    {
        await new KvScheduler(Root, _name).ScheduleAsync("job", KvSchedule.Once(DateTimeOffset.UnixEpoch));
        _clock.PausesMax = losses;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        var scheduler = new KvScheduler(isDecorated ? Decorator.Of<IKvClient>(client) : client, _name);

        var run = await scheduler.TakeAsync(Long).WaitAsync(Patiently.Limit);

        Assert.Equal((losses, 1), (_clock.Pauses, run.Attempt));
    }

    [Fact]
    public async Task TryTake_through_a_decorator_fails_if_every_lease_is_lost()
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        _clock.PausesMax = 20;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));

        await Assert.ThrowsAsync<KvTimeoutException>(
            () => new KvWorkQueue(Decorator.Of<IKvClient>(client), _name).TryTakeAsync(Long));
        Assert.Equal(LockAcquisition.LossesMax, _clock.Pauses);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_generator_does_not_report_its_own_lost_leases_as_other_generators(bool isDecorated)
    {
        _clock.PausesMax = 20;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        await using var ids =
            new KvUniqueIds(isDecorated ? Decorator.Of<IKvClient>(client) : client, _name, workers: 1, Long);

        await Assert.ThrowsAsync<KvTimeoutException>(async () => await ids.NextAsync());
    }

    [Theory, InlineData(1), InlineData(LockAcquisition.LossesMax - 1)]
    public async Task A_generator_tries_again_after_losses_through_a_decorator(int losses)
    {
        _clock.PausesMax = losses;
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));
        await using var ids = new KvUniqueIds(Decorator.Of<IKvClient>(client), _name, workers: 2, Long);

        await ids.NextAsync();

        Assert.Equal(_clock.PausesMax, _clock.Pauses);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task The_only_worker_number_is_available_after_a_cancelled_release(bool isReplaced)
    {
        using var abandoned = new CancellationTokenSource();
        _clock.ExpiresLeases = true;
        await using var client = Connect(pausedAfter: null);
        await using var ids = new KvUniqueIds(client, _name, workers: 1, Long);
        await using var replacement = new KvUniqueIds(Root, _name, workers: 1, Long);
        var before = await ids.NextAsync();

        _clock.Jump();
        _sending = _ => abandoned.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await ids.NextAsync(abandoned.Token));
        if (isReplaced) await ids.DisposeAsync();

        Assert.True(await (isReplaced ? replacement : ids).NextAsync() > before);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task An_acquisition_is_cancelled_even_if_its_lost_lease_cannot_be_revoked(bool isDisposed)
    {
        using var abandoned = new CancellationTokenSource();
        (_clock.ExpiresLeases, _clock.Paused) = (true, abandoned.Cancel);
        var revoking = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _sending = request =>
        {
            if (request is not LeaseRevokeRequest) return;
            revoking.TrySetResult();
            throw new RpcException(new Status(StatusCode.Unavailable, "The node is unreachable."));
        };
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest), Patiently.Limit);

        var acquiring = client.Locks.AcquireAsync(_name, Long, abandoned.Token).WaitAsync(Patiently.Limit / 2);
        await revoking.Task.WaitAsync(Patiently.Limit);
        if (isDisposed) await client.DisposeAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => acquiring);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_cancelled_acquisition_releases_its_lost_lock(bool isCancelledInRetry)
    {
        using var abandoned = new CancellationTokenSource();
        (_clock.ExpiresLeases, _clock.Paused) = (true, isCancelledInRetry ? null : abandoned.Cancel);
        _sending = request =>
        {
            if (request is LeaseGrantRequest && _clock.HasPaused) abandoned.Cancel();
        };
        await using var client = Connect(pausedAfter: typeof(AcquireLockRequest));

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => client.Locks.AcquireAsync(_name, Long, abandoned.Token));

        Assert.Null((await Root.Locks.DescribeAsync(_name)).Holder);
    }

    [Theory, MemberData(nameof(LossesOfJobs))]
    public async Task A_cancelled_take_releases_its_lost_lock(Type pausedAfter, KvLockRenewal renewal,
        bool expiresLeases)
    {
        await new KvWorkQueue(Root, _name).EnqueueAsync("job");
        using var abandoned = new CancellationTokenSource();
        (_clock.ExpiresLeases, _clock.Paused) = (expiresLeases, abandoned.Cancel);
        await using var client = Connect(pausedAfter);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => new KvWorkQueue(client, _name).TakeAsync(Long with { Renewal = renewal }, abandoned.Token));

        AssertHeld(Assert.IsType<KvWorkItem>(await new KvWorkQueue(Root, _name).TryTakeAsync(Long)).SafeFor);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_semaphore_releases_a_gate_that_was_lost_during_its_wait(bool isCancelled)
    {
        var other = await new KvSemaphore(Root, _name, 1).AcquireAsync(Long);
        using var abandoned = new CancellationTokenSource();
        _clock.ExpiresLeases = true;
        await using var client = Connect(pausedAfter: null);
        var waiting = new KvSemaphore(client, _name, 1).AcquireAsync(Long, abandoned.Token);
        await Patiently.UntilAsync(
            async () => (await Root.Locks.DescribeAsync(other.Name)).WaitingCount == 1, "the client waits");

        _clock.Jump();
        await (isCancelled ? abandoned.CancelAsync() : other.ReleaseAsync());
        await Task.WhenAny(waiting).WaitAsync(Patiently.Limit);

        Assert.Equal(isCancelled ? TaskStatus.Canceled : TaskStatus.RanToCompletion, waiting.Status);
        Assert.Null((await Root.Locks.DescribeAsync($"semaphore/{_name}/gate")).Holder);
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

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_generator_gets_its_only_worker_number_back_after_a_pause(bool failsToRevoke)
    {
        if (failsToRevoke) RefuseFirstRevocationOfEachLostLease();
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

    /// <summary>An error that the client does not retry, so that a call fails without waiting for a timeout.</summary>
    private static RpcException Refusal() => new(new Status(StatusCode.PermissionDenied, "The call is refused."));

    /// <summary>Makes the short revocation fail that the disposal of a lost lease sends.</summary>
    private void RefuseFirstRevocationOfEachLostLease() => _sending = request =>
    {
        if (request is LeaseRevokeRequest && _clock.HasPaused && _sent.Count(request.Equals) == 1) throw Refusal();
    };

    private void AssertHeld(TimeSpan safeFor) => Assert.Equal((true, true), (_clock.HasPaused, safeFor.Ticks > 0));

    /// <summary>The revocation of a lost lease has only a tenth of the timeout.</summary>
    private KvClient Connect(Type? pausedAfter, TimeSpan? timeout = null) => new([Endpoint],
        new KvClientOptions
        {
            Timeout = timeout ?? 10 * Patiently.Limit, TimeProvider = _clock, Transport = KvTransport.Unary,
        },
        address => new InterceptedChannel(address, new Pauser(_clock, pausedAfter, OnSending)));

    private void OnSending(object request)
    {
        _sent.Enqueue(request);
        _sending?.Invoke(request);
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

    private sealed class Pauser(PausedClock clock, Type? requestType, Action<object> sending) : Interceptor
    {
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            sending(request);
            // A stalled host must not lose a response, because only a response pauses the clock.
            var patient = context.Options.WithDeadline(DateTime.UtcNow + Patiently.Limit);
            var call = continuation(request, new(context.Method, context.Host, patient));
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
