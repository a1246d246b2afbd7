using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Client.Internal.Locks;
using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// Takes jobs for all workers that use one client, source and set of lock options, so that they never race with each
/// other. Thread-safe.
/// </summary>
/// <remarks>
/// One loop runs while callers are waiting. Each round acquires one lock per caller, starts those jobs in one
/// transaction, and returns them to the callers. Jobs are not prefetched, so a slow worker does not delay any other
/// job. A dispatcher that has been idle for a while removes itself, so queues and schedulers need no disposal.
/// </remarks>
internal sealed class JobDispatcher<TJob> where TJob : class, IJobAttempt
{
    private const int RoundSizeMax = 32;
    private const double HesitationMinMs = 4, HesitationMaxMs = 100, HesitationDecay = 0.9;
    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleLifetime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan SleepMax = TimeSpan.FromHours(1);
    private static readonly ConcurrentDictionary<(IKvClient, object, KvLockOptions), JobDispatcher<TJob>> Feeds = new();

    private readonly Lock _gate = new();
    private readonly (IKvClient, object, KvLockOptions) _key;
    private readonly IJobSource<TJob> _source;
    private readonly RecipeEnvironment _environment;
    private readonly JobLocks _locks;
    private readonly JobSearch<TJob> _search;
    private readonly List<JobRequest<TJob>> _requests = [];
    private TaskCompletionSource? _wake;

    /// <summary>Completes when the jobs that are being locked and started have been delivered or released.</summary>
    private volatile Task _starting = Task.CompletedTask;
    private NewJobWatcher<TJob>? _arrivals;
    private bool _isServing, _isIdling, _isTicking, _isRemoved;
    private long _servedAt, _idledAt;

    /// <summary>
    /// The upper bound of a random delay, in milliseconds, before an idle dispatcher tries to take a new job. The bound
    /// grows each time another client takes a job first. With many idle clients, the delays then differ enough that one
    /// client starts the job before the others send a request.
    /// </summary>
    private double _hesitationMs;

    private JobDispatcher(IJobSource<TJob> source, KvLockOptions options)
    {
        (_key, _source) = ((source.Client, source.Identity, options), source);
        var connection = ClientConnection.Of(source.Client);
        _environment = new RecipeEnvironment(connection);
        _locks = new JobLocks(connection, source.LockScopeKey, options, OnReleased);
        _search = new JobSearch<TJob>(source, _locks, options.TimeToLive, Time);
    }

    private TimeProvider Time => _environment.Time;

    /// <returns>The job, or null if none became available within <paramref name="wait"/>.</returns>
    public static async Task<TJob?> TakeAsync(IJobSource<TJob> source, KvLockOptions? options, TimeSpan? wait,
        CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var shared = (options ?? new()) with { Wait = null, Value = options?.Value.ToArray() ?? [] };
        while (true)
        {
            var feed = Feeds.GetOrAdd((source.Client, source.Identity, shared), _ =>
                new JobDispatcher<TJob>(source, shared));
            var request = new JobRequest<TJob>(wait, feed.Time);
            using var cancellation = cancellationToken.Register(() =>
            {
                request.TrySetCanceled(cancellationToken);
                feed.Wake();
            });
            if (!feed.TryAdd(request)) continue;
            await ((Task)request.Task).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            // A cancelled caller may dispose the client next. Wait until any job that was locked for this caller has
            // been released, because that needs the client.
            if (request.Task.IsCanceled) await feed._starting.ConfigureAwait(false);
            return await request.Task.ConfigureAwait(false);
        }
    }

    private bool TryAdd(JobRequest<TJob> request)
    {
        bool wasServing, wasTicking;
        lock (_gate)
        {
            if (_isRemoved) return false;
            _requests.Add(request);
            (wasServing, wasTicking, _isServing, _isTicking) = (_isServing, _isTicking, true, true);
            _wake?.TrySetResult();
        }
        if (!wasTicking) _ = TickAsync();
        if (!wasServing) _ = ServeAsync();
        return true;
    }

    private void Wake()
    {
        lock (_gate) _wake?.TrySetResult();
    }

    private bool OnReleased(JobReleaseReason end)
    {
        if (end == JobReleaseReason.Returned)
        {
            _search.Sweep();
            Wake();
        }
        // Return whether the lock of a deleted job may stay held for a while, which saves the call that releases it.
        // The held lock would delay a new job with the same lock name. It may therefore stay held only if lock names
        // are never reused, or if the workers have a backlog of other jobs to run anyway.
        return !_source.ReusesLockNames || _search.HasBacklog;
    }

    private List<JobRequest<TJob>> Waiting()
    {
        lock (_gate)
        {
            _requests.RemoveAll(request => request.Task.IsCompleted);
            return [.. _requests];
        }
    }

    private bool KeepsServing()
    {
        lock (_gate)
        {
            _servedAt = Time.GetTimestamp();
            return _isServing = Waiting().Count > 0;
        }
    }

    private async Task ServeAsync()
    {
        while (KeepsServing())
        {
            try
            {
                if (!await PassAsync().ConfigureAwait(false)) await IdleAsync().ConfigureAwait(false);
            }
            catch (Exception e)
            {
                // Fail all waiting callers with this error. Otherwise the callers that arrived later would each wait
                // for their own timeout.
                StopWatching();
                _search.Discard();
                foreach (var request in Waiting()) request.TrySetException(e);
            }
            _search.EndPass();
            // Clear the trace context, because the loop's later iterations do not belong to the caller that started it.
            Activity.Current = null;
        }
    }

    /// <summary>Takes jobs until the callers that are waiting now have been served.</summary>
    /// <returns>False if the jobs ran out first.</returns>
    private async Task<bool> PassAsync()
    {
        var present = Waiting();
        var expired = present.FindAll(request => request.TimeLeft <= TimeSpan.Zero);
        _search.BeginPass(isExhaustive: expired.Count > 0);
        while (present.Exists(request => !request.Task.IsCompleted))
        {
            var count = Math.Clamp(Waiting().Count, 1, RoundSizeMax);
            var candidates = await _search.NextAsync(count, () => _arrivals?.Clear()).ConfigureAwait(false);
            if (candidates.Count == 0)
            {
                foreach (var request in expired) request.TrySetResult(null);
                return false;
            }

            await ClaimForWaitingAsync(candidates).ConfigureAwait(false);
        }
        return true;
    }

    /// <summary>Fails the callers that have had too many losses and have no time left.</summary>
    private void CountLoss(string lockName)
    {
        foreach (var request in Waiting())
        {
            request.Losses++;
            if (request.Losses >= LockAcquisition.LossesMax && request.TimeLeft <= TimeSpan.Zero)
                request.TrySetException(LockAcquisition.TooManyLosses(lockName));
        }
    }

    private async Task ClaimForWaitingAsync(List<JobCandidate> candidates)
    {
        var starting = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _starting = starting.Task;
        try
        {
            // A caller that was cancelled before the assignment above does not wait, so lock nothing for it.
            if (Waiting().Count == 0) return;

            var results = await _locks.TryAcquireAsync(candidates.ConvertAll(job => job.LockName))
                .ConfigureAwait(false);
            var lost = await DeliverAsync(candidates, results).ConfigureAwait(false);
            await Task.WhenAll(lost.Select(_locks.FreeForRetryAsync)).ConfigureAwait(false);

            if (lost.Count > 0 || results.Any(result => result.IsLost)) CountLoss(candidates[0].LockName);
        }
        finally
        {
            starting.SetResult();
        }
    }

    /// <returns>The locks that were lost before their jobs could be delivered.</returns>
    private async Task<List<JobLock>> DeliverAsync(List<JobCandidate> candidates, JobClaim[] results)
    {
        List<(JobCandidate Candidate, JobLock Lock)> claims = [];
        var hasLostRace = false;
        foreach (var (candidate, (held, isLost)) in candidates.Zip(results))
        {
            if (held is not null) claims.Add((candidate, held));
            else if (isLost) _search.Retry(candidate);
            else hasLostRace |= !candidate.IsStarted;
        }
        if (hasLostRace) _search.LostRace();
        _hesitationMs = hasLostRace ? Math.Clamp(2 * _hesitationMs, HesitationMinMs, HesitationMaxMs)
            : _hesitationMs * HesitationDecay;
        var unused = claims.Select(claim => claim.Lock).ToHashSet();
        try
        {
            // Starting a job uses up one of its attempts, even if its lock is already lost.
            var byIsLost = claims.ToLookup(claim => claim.Lock.SafeFor == TimeSpan.Zero);
            foreach (var (candidate, _) in byIsLost[true]) _search.Retry(candidate);

            await StartAsync([.. byIsLost[false].Take(Waiting().Count)], unused).ConfigureAwait(false);
            return [.. unused.Where(held => held.SafeFor == TimeSpan.Zero && !held.HasGivenUp)];
        }
        finally
        {
            await Task.WhenAll(unused.Select(held => held.ReleaseAsync(
                held.SafeFor == TimeSpan.Zero ? JobReleaseReason.Returned : JobReleaseReason.Kept)))
                .ConfigureAwait(false);
        }
    }

    private async Task StartAsync(List<(JobCandidate Candidate, JobLock Lock)> claims, HashSet<JobLock> unused)
    {
        if (claims.Count == 0) return;
        TJob?[] jobs;
        try
        {
            jobs = await _source.StartAsync(claims).ConfigureAwait(false);
        }
        catch (KvException e) when (claims.Count == 1 && UnreadableJobs.IsCauseOf(e))
        {
            _search.SkipUnreadable(claims[0].Candidate, e);
            return;
        }
        catch (KvException e) when (claims.Count > 1 && (MayBeTooLarge(e) || UnreadableJobs.IsCauseOf(e)))
        {
            foreach (var half in claims.Chunk((claims.Count + 1) / 2))
                await StartAsync([.. half], unused).ConfigureAwait(false);
            return;
        }
        var waiting = new Queue<JobRequest<TJob>>(Waiting());
        List<TJob> undelivered = [];
        foreach (var ((candidate, held), job) in claims.Zip(jobs))
        {
            if (job is null)
            {
                if (!candidate.IsStarted) _search.Discard();
                continue;
            }
            var isDelivered = false;
            while (!isDelivered && held.SafeFor > TimeSpan.Zero && waiting.TryDequeue(out var request))
                isDelivered = request.TrySetResult(job);
            if (isDelivered) unused.Remove(held);
            else undelivered.Add(job);
            if (!isDelivered && held.SafeFor == TimeSpan.Zero) _search.Retry(candidate);
            // If the cluster had no space to record the job's start, the job's key is unchanged, so the job stays at
            // the head of the list even if it fails. Continue the search at another position in the list, as if another
            // client had taken the job.
            if (held.IsUncounted) _search.LostRace();
        }
        await Task.WhenAll(undelivered.Select(job => job.PutBackAsync())).ConfigureAwait(false);
    }

    /// <summary>Whether large payloads may have exceeded the size limit of a transaction.</summary>
    private static bool MayBeTooLarge(KvException error) =>
        error is KvInvalidArgumentException or KvResourceExhaustedException
        && error is { OutcomeUnknown: false, Reason: not KvErrorReason.DiskFull };

    /// <summary>
    /// Waits until a job may have become available, a caller's wait has timed out, or no caller is waiting any more.
    /// </summary>
    private async Task IdleAsync()
    {
        if (!Waiting().Exists(request => request.TimeLeft > TimeSpan.Zero)) return;
        lock (_gate) _isIdling = true;
        try
        {
            var arrivals = _arrivals ??= new NewJobWatcher<TJob>(_source, Wake);
            for (var hasHesitated = false; ;)
            {
                var wake = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                lock (_gate) _wake = wake;
                if (Waiting() is not { Count: > 0 } waiting) return;
                var limit = waiting.Select(request => request.TimeLeft).Append(_search.NextSweepIn).Min();
                var dueIn = ((DateTimeOffset[])[arrivals.NextDue(), _search.NextDue]).Min() - _source.Clock.GetUtcNow();
                if (limit <= TimeSpan.Zero || (dueIn <= TimeSpan.Zero && (hasHesitated || _hesitationMs < 1))) return;
                hasHesitated = dueIn <= TimeSpan.Zero;
                // Add 1 ms to the wait. Timers count whole milliseconds, so the timer could otherwise fire just before
                // the job is due or the time limit is reached.
                var sleep = hasHesitated ? Task.Delay(Hesitation(), Time)
                    : wake.Task.WaitAsync(((TimeSpan[])[limit, dueIn, SleepMax]).Min() + TimeSpan.FromMilliseconds(1),
                        Time);
                await sleep.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            lock (_gate) (_isIdling, _idledAt) = (false, Time.GetTimestamp());
        }
    }

    private TimeSpan Hesitation() => TimeSpan.FromMilliseconds(_hesitationMs * Ambient.Random.NextDouble());

    private void StopWatching() => Interlocked.Exchange(ref _arrivals, null)?.Dispose();

    /// <summary>
    /// Releases the resources that the dispatcher no longer needs: its leases, its watch, and finally the dispatcher
    /// itself.
    /// </summary>
    private async Task TickAsync()
    {
        for (var isRemoved = false; !isRemoved;)
        {
            await Task.Delay(TickInterval, Time).ConfigureAwait(false);
            Activity.Current = null;
            _locks.Rotate();
            NewJobWatcher<TJob>? unneeded = null;
            lock (_gate)
            {
                isRemoved = _isRemoved = !_isServing
                    && (_environment.IsClosed || (!_locks.HasLeases && Time.GetElapsedTime(_servedAt) > IdleLifetime));
                if (isRemoved) Feeds.TryRemove(_key, out _);
                if (isRemoved || (!_isIdling && Time.GetElapsedTime(_idledAt) > TickInterval))
                    unneeded = Interlocked.Exchange(ref _arrivals, null);
            }
            unneeded?.Dispose();
        }
    }
}
