using System.Text;
using KvStore.Protocol.Queues;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// Chooses the jobs whose locks a dispatcher tries next. Not thread-safe, except for <see cref="Sweep"/>.
/// </summary>
/// <remarks>
/// <para>One scan of the job keys, called a listing, supplies many candidates, which are tried in order. If a
/// candidate's lock is taken, another client is working on the same part of the list. The search then continues at a
/// random position among the oldest jobs. Each client thus works through a different series of consecutive jobs, and
/// competes with another client for a lock only once per series.</para>
/// <para>A started job is usually still running, so started jobs are tried only in a special listing, called a sweep. A
/// sweep runs once per TTL, once per second while the dispatcher is idle, and before a caller is told that no job is
/// available. It reads the locks of those jobs, and tries the free ones before any other job.</para>
/// </remarks>
internal sealed class JobSearch<TJob>(IJobSource<TJob> source, JobLocks locks, TimeSpan timeToLive, TimeProvider time)
    where TJob : class
{
    private const int Window = 256, ContendedWindow = 1024, LoadSize = 32;

    /// <summary>
    /// After another client has taken a job first, the search normally restarts at a random position. Once in this many
    /// restarts, it restarts at the oldest job instead, because random positions would reach that job too rarely.
    /// </summary>
    private const int RunsPerOldest = 8;

    private static readonly TimeSpan ListingLifetime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleSweepInterval = TimeSpan.FromSeconds(1);

    private readonly SearchHistory _history = source.Shared?.History ?? new(time);
    private readonly KvClient _connection = ClientConnection.Of(source.Client);
    private readonly JobLockReader _lockReader = new(source.Client, source.LockScopeKey);
    private readonly List<JobCandidate> _candidates = [];

    /// <summary>The started jobs of the current sweep whose locks have not been read yet.</summary>
    private readonly List<JobCandidate> _unchecked = [];
    private readonly object _identity = new();
    private JobSearchPass _pass = new(isExhaustive: false);
    private long _listedAt;
    private long? _sweptAt;
    private volatile bool _isSweepDue, _hasBacklog;
    private bool _isContended, _hasSeenOwnJob;

    /// <summary>Whether a sweep has begun, and has neither ended nor moved on to jobs that are not started.</summary>
    private bool _isSweeping;

    /// <summary>Whether the last scan of the job keys found jobs that have not been tried yet.</summary>
    public bool HasBacklog => _hasBacklog;

    /// <summary>The earliest due time among the jobs that were not yet due at the last scan of the job keys.</summary>
    public DateTimeOffset NextDue { get; private set; }

    /// <summary>
    /// How long an idle dispatcher may wait before it checks the started jobs again for abandoned ones. It has to poll,
    /// because a watch does not report released locks.
    /// </summary>
    public TimeSpan NextSweepIn => _isSweepDue || _sweptAt is not { } swept ? TimeSpan.Zero
        : (_pass.HasSkipped || timeToLive < IdleSweepInterval ? IdleSweepInterval : timeToLive)
            - time.GetElapsedTime(swept);

    /// <summary>Makes the next scan of the job keys also try the started jobs, which may have been abandoned.</summary>
    public void Sweep()
    {
        _isSweepDue = true;
        source.Shared?.History.ForgetSweep();
        source.Shared?.Publish([]);
    }

    /// <summary>Starts a pass over the jobs, in which each is tried once unless its lock is lost.</summary>
    /// <param name="isExhaustive">Whether the pass must also try the jobs that are already started, and may have been
    /// abandoned, before it reports that no job is available.</param>
    public void BeginPass(bool isExhaustive)
    {
        _pass = new JobSearchPass(isExhaustive);
        if (_history.TryClaimSweep(timeToLive)) _isSweepDue = true;
        else if (time.GetElapsedTime(_listedAt) <= ListingLifetime) return;
        _candidates.Clear();
        _unchecked.Clear();
    }

    /// <summary>
    /// Ends a pass. If it has stopped within a sweep, more jobs may be abandoned, so the next listing sweeps again.
    /// </summary>
    public void EndPass()
    {
        if (_isSweeping || _isSweepDue) Sweep();
    }

    /// <summary>Returns up to <paramref name="count"/> jobs to try, or none at the end of the pass.</summary>
    /// <param name="count">The number of waiting callers.</param>
    /// <param name="listing">Runs before each scan of the job keys.</param>
    public async Task<List<JobCandidate>> NextAsync(int count, Action listing)
    {
        while (true)
        {
            await FindAbandonedAsync().ConfigureAwait(false);
            if (_candidates.Count == 0 && !_isSweepDue && source.Shared?.Next() is { } listed) _candidates.Add(listed);
            if (_candidates.Count == 0)
            {
                listing();
                await ListAsync().ConfigureAwait(false);
                await FindAbandonedAsync().ConfigureAwait(false);
                // Before reporting that no job is available, check whether an operator has revoked one of this
                // dispatcher's leases. The scan skipped the jobs whose locks this dispatcher believes it holds. If
                // their lease has been revoked, those jobs are available again, so scan once more.
                if (_candidates.Count == 0 && _pass.IsExhaustive && _hasSeenOwnJob
                    && await locks.FindRevokedAsync().ConfigureAwait(false))
                {
                    Sweep();
                    continue;
                }
                if (_candidates.Count == 0) return [];
            }
            var next = await TakeLoadedAsync(count).ConfigureAwait(false);
            _hasBacklog = _candidates.Count > 0;
            _isSweeping &= next[^1].IsStarted || _unchecked.Count > 0;
            _pass.Tried.UnionWith(next.Select(job => job.Identity));
            next.RemoveAll(_history.Unreadable.Contains);
            next = [.. next.DistinctBy(job => job.LockName).Where(job => !locks.Holds(job.LockName) && Reserve(job))];
            if (next.FindLast(job => !job.IsStarted) is { } last) _history.Streak = last.Streak;
            if (next.Count > 0) return next;
        }
    }

    /// <summary>Lets this pass try a job again, because its lock was lost before the job was delivered.</summary>
    public void Retry(JobCandidate job)
    {
        _pass.Tried.Remove(job.Identity);
        Sweep();
    }

    /// <summary>Omits a job for a while, because its key is corrupt.</summary>
    public void SkipUnreadable(JobCandidate job, KvException cause)
    {
        _history.Unreadable.Add(job);
        Log.JobUnreadable(_connection.Dispatcher.Log, job.LockName, cause.Message);
    }

    /// <summary>Records that another client holds the lock of a job that had not been started.</summary>
    public void LostRace()
    {
        // Record that this pass has skipped a job. The other client may release the lock without starting the job, and
        // no watch event would report that, so the job must be checked again later.
        _isContended = _pass.HasSkipped = true;
        Discard();
    }

    /// <summary>
    /// Drops the candidates that have not been started, because the scan that found them is outdated.
    /// </summary>
    public void Discard()
    {
        _candidates.RemoveAll(job => !job.IsStarted);
        source.Shared?.Publish([]);
    }

    /// <summary>Reads the locks of started jobs until one is free, and puts such jobs in front.</summary>
    private async Task FindAbandonedAsync()
    {
        while (_unchecked.Count > 0 && _candidates is not [{ IsStarted: true }, ..])
        {
            var batch = _unchecked.Take(HeldLocks.BatchSize).ToList();
            // A worker that may not read the locks tries all of them.
            var held = await _lockReader.FindHeldAsync(batch.ConvertAll(job => job.LockName), CancellationToken.None)
                .ConfigureAwait(false) ?? [];
            _unchecked.RemoveRange(0, batch.Count);
            _pass.Tried.UnionWith(batch.Where(job => held.Contains(job.LockName)).Select(job => job.Identity));
            _candidates.InsertRange(0, batch.Where(job => !held.Contains(job.LockName)));
        }
        _isSweeping = _candidates is [{ IsStarted: true }, ..];
    }

    private bool Reserve(JobCandidate job) => NoteReservation(source.Shared?.TryReserve(job, _identity) ?? true);

    private bool ReserveCheck(JobCandidate job) =>
        NoteReservation(source.Shared?.TryReserveCheck(job, _identity) ?? true);

    private bool NoteReservation(bool isReserved)
    {
        _pass.HasSkipped |= !isReserved;
        return isReserved;
    }

    private async Task<List<JobCandidate>> TakeLoadedAsync(int count)
    {
        count = Math.Min(count, _candidates.Count);
        var first = _candidates.FindIndex(0, count, job => !job.IsLoaded);
        if (first >= 0)
        {
            var unloaded = _candidates.Skip(first).TakeWhile(job => !job.IsLoaded).Take(LoadSize).ToList();
            foreach (var job in await LoadAsync(unloaded).ConfigureAwait(false))
                _candidates[first++] = job with { IsLoaded = true };
        }
        var next = _candidates.Take(count).TakeWhile(job => job.IsLoaded).ToList();
        _candidates.RemoveRange(0, next.Count);
        return next;
    }

    /// <summary>Loads the jobs, and skips those whose keys are corrupt.</summary>
    private async Task<IEnumerable<JobCandidate>> LoadAsync(List<JobCandidate> jobs)
    {
        try
        {
            return await source.LoadAsync(jobs).ConfigureAwait(false);
        }
        catch (KvException e) when (UnreadableJobs.IsCauseOf(e))
        {
            if (jobs is [var only])
            {
                SkipUnreadable(only, e);
                return jobs;
            }

            List<JobCandidate> loaded = [];
            foreach (var job in jobs) loaded.AddRange(await LoadAsync([job]).ConfigureAwait(false));
            return loaded;
        }
    }

    private async Task ListAsync()
    {
        List<JobCandidate> fresh = [], started = [];
        var isSweepDue = _isSweeping = _isSweepDue;
        if (isSweepDue) _isSweepDue = false;
        (NextDue, _hasSeenOwnJob) = (DateTimeOffset.MaxValue, false);
        _lockReader.ForgetScope();
        // A sweep must reach as far as any worker may have gone.
        var window = _isContended || isSweepDue ? ContendedWindow : Window;
        foreach (var prefix in source.Lists)
            fresh = Merge(fresh, await ScanAsync(prefix, window, started).ConfigureAwait(false));
        _listedAt = time.GetTimestamp();
        if (isSweepDue || (fresh.Count == 0 && NeedsIdleSweep()))
        {
            _unchecked.AddRange(isSweepDue ? started : started.Where(ReserveCheck));
            (_sweptAt, _pass.HasSwept, _isSweeping) = (_listedAt, true, true);
        }
        else if (_sweptAt is null)
        {
            // Another request to this node has swept recently. A job that its worker has just returned is usually the
            // oldest, and must not wait for the next sweep.
            _unchecked.AddRange(started.Take(1).Where(ReserveCheck));
            _sweptAt = _listedAt;
        }
        else
        {
            _pass.HasSkipped |= started.Count > 0;
        }
        var start = _isContended && Ambient.Random.Next(RunsPerOldest) != 0 ? Ambient.Random.Next(fresh.Count) : 0;
        fresh = [.. fresh.Skip(start), .. fresh.Take(start)];
        _candidates.AddRange(fresh);
        source.Shared?.Publish(fresh);
        _isContended = false;
    }

    private bool NeedsIdleSweep() => _sweptAt is not { } swept || (_pass.IsExhaustive && !_pass.HasSwept)
        || time.GetElapsedTime(swept) >= IdleSweepInterval;

    private List<JobCandidate> Merge(List<JobCandidate> first, List<JobCandidate> second)
    {
        if (first.Count == 0 || second.Count == 0) return first.Count == 0 ? second : first;
        // The revisions of a queue that is spread over several ranges give no order, so each list gets an equal chance.
        var isSpread = RangeOf(_connection, first[0]) != RangeOf(_connection, second[0]);
        return _history.Merge(first, second,
            (left, right) => isSpread ? Ambient.Random.Next(2) == 0 : left.Arrival <= right.Arrival);

        static ulong? RangeOf(KvClient client, JobCandidate job) => client.Dispatcher.Topology.Current
            .Find(client.Options.DefaultKeyspace, Encoding.UTF8.GetBytes(client.Prefix + job.Entry.KeyText))?.RangeId;
    }

    /// <summary>Returns the first jobs of a list that are due and not started, and collects the started ones.</summary>
    private async Task<List<JobCandidate>> ScanAsync(string prefix, int window, List<JobCandidate> started)
    {
        var (now, fresh) = (source.Clock.GetUtcNow(), new List<JobCandidate>());
        // Request 50% more keys than are needed, because the first jobs of the list may already be running, and running
        // jobs do not count as candidates.
        var jobs = JobScan.ListAsync(source, prefix, window + (window / 2), _history.Unreadable, default);
        await foreach (var job in jobs.ConfigureAwait(false))
        {
            if (job.Due > now)
            {
                if (job.Due < NextDue) NextDue = job.Due;
                break;
            }
            var isOwn = locks.Holds(job.LockName);
            _hasSeenOwnJob |= isOwn;
            if (isOwn || _pass.Tried.Contains(job.Identity)) continue;
            (job.IsStarted ? started : fresh).Add(job);
            if (fresh.Count == window) break;
        }
        return fresh;
    }
}
