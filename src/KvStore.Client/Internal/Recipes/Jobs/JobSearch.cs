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
/// available.</para>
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

    private readonly Queue<string> _lists = new(source.Lists);
    private readonly List<JobCandidate> _candidates = [];
    private readonly object _identity = new();
    private JobSearchPass _pass = new(isExhaustive: false);
    private long _listedAt;
    private long? _sweptAt;
    private volatile bool _isSweepDue, _hasBacklog;
    private bool _isContended, _hasSeenOwnJob;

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
        source.Shared?.Publish([]);
    }

    /// <summary>Starts a pass over the jobs, in which each is tried at most once.</summary>
    /// <param name="isExhaustive">Whether the pass must also try the jobs that are already started, and may have been
    /// abandoned, before it reports that no job is available.</param>
    public void BeginPass(bool isExhaustive)
    {
        _pass = new JobSearchPass(isExhaustive);
        if (time.GetElapsedTime(_listedAt) > ListingLifetime) _candidates.Clear();
    }

    /// <summary>Returns up to <paramref name="count"/> jobs to try, or none at the end of the pass.</summary>
    /// <param name="count">The number of waiting callers.</param>
    /// <param name="listing">Runs before each scan of the job keys.</param>
    public async Task<List<JobCandidate>> NextAsync(int count, Action listing)
    {
        while (true)
        {
            if (_candidates.Count == 0 && source.Shared?.Next() is { } listed) _candidates.Add(listed);
            if (_candidates.Count == 0)
            {
                listing();
                await ListAsync().ConfigureAwait(false);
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
            _pass.Tried.UnionWith(next.Select(job => job.Identity));
            next = [.. next.DistinctBy(job => job.LockName).Where(job => !locks.Holds(job.LockName) && Reserve(job))];
            if (next.Count > 0) return next;
        }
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

    private bool Reserve(JobCandidate job)
    {
        if (source.Shared?.TryReserve(job, _identity) != false) return true;
        _pass.HasSkipped = true;
        return false;
    }

    private async Task<List<JobCandidate>> TakeLoadedAsync(int count)
    {
        count = Math.Min(count, _candidates.Count);
        var first = _candidates.FindIndex(0, count, job => !job.IsLoaded);
        if (first >= 0)
        {
            var unloaded = _candidates.Skip(first).TakeWhile(job => !job.IsLoaded).Take(LoadSize).ToList();
            foreach (var job in await source.LoadAsync(unloaded).ConfigureAwait(false))
                _candidates[first++] = job with { IsLoaded = true };
        }
        var next = _candidates.Take(count).TakeWhile(job => job.IsLoaded).ToList();
        _candidates.RemoveRange(0, next.Count);
        return next;
    }

    private async Task ListAsync()
    {
        List<JobCandidate> fresh = [], started = [];
        var isSweepDue = _isSweepDue;
        if (isSweepDue) _isSweepDue = false;
        (NextDue, _hasSeenOwnJob) = (DateTimeOffset.MaxValue, false);
        foreach (var prefix in _lists) await ScanAsync(prefix, fresh, started).ConfigureAwait(false);
        // Rotate the order in which the key prefixes are scanned. A slow worker takes only the first job that each scan
        // finds, so with a fixed order the jobs under the later prefixes could starve.
        _lists.Enqueue(_lists.Dequeue());
        _listedAt = time.GetTimestamp();
        if (_sweptAt is null && fresh.Count > 0)
        {
            // In this client's first scan, also try the oldest job that is already started. An abandoned job is usually
            // the oldest, and a client that takes only a few jobs might otherwise never find it.
            _candidates.AddRange(started.Take(1));
            _sweptAt = _listedAt;
        }
        else if (isSweepDue || NeedsSweep(isIdle: fresh.Count == 0))
        {
            _candidates.AddRange(started);
            (_sweptAt, _pass.HasSwept) = (_listedAt, true);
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

    private bool NeedsSweep(bool isIdle) => _sweptAt is not { } swept
        || (isIdle && _pass.IsExhaustive && !_pass.HasSwept)
        || time.GetElapsedTime(swept) >= (isIdle ? IdleSweepInterval : timeToLive);

    private async Task ScanAsync(string prefix, List<JobCandidate> fresh, List<JobCandidate> started)
    {
        var (now, left) = (source.Clock.GetUtcNow(), _isContended ? ContendedWindow : Window);
        // Request 50% more keys than are needed, because the first jobs of the list may already be running, and running
        // jobs do not count as candidates.
        var options = new KvScanOptions { PageSize = left + (left / 2), Content = source.Content };
        await foreach (var entry in source.Client.ScanAsync(KvRange.Prefix(prefix), options).ConfigureAwait(false))
        {
            if (source.Parse(entry) is not { } job) continue;
            if (job.Due > now)
            {
                if (job.Due < NextDue) NextDue = job.Due;
                return;
            }
            var isOwn = locks.Holds(job.LockName);
            _hasSeenOwnJob |= isOwn;
            if (isOwn || _pass.Tried.Contains(job.Identity)) continue;
            (job.IsStarted ? started : fresh).Add(job);
            if (!job.IsStarted && --left == 0) return;
        }
    }
}
