using System.Runtime.ExceptionServices;
using KvStore.Client;
using KvStore.Metamorphic.Stack;
using KvStore.Simulation;
using KvStore.Simulation.Checks;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>The clusters of one run, their common clock, and the loop that advances them.</summary>
internal sealed class StackWorld
{
    private const int SpinsMax = 1_000_000;
    private static readonly TimeSpan SecondSiteLagMax = TimeSpan.FromMilliseconds(2);
    private static StackWorld? _current;

    private readonly List<Site> _sites = [];
    private readonly TextWriter? _trace;
    private long _lastReading;

    static StackWorld() => ExceptionHandling.SetUnhandledExceptionHandler(static exception =>
    {
        if (exception is not LifeEndedException) _current!.Findings.Report("exception", exception.ToString());
        return true;
    });

    public StackWorld(ulong seed, SimulationOptions options)
    {
        (_current, Seed, _trace) = (this, seed, options.Trace);
        Random = VirtualRandom.Stream(seed, "stack");
        _sites.Add(Primary = new Site(this, 1, seed, options));
        Clock = Primary.Cluster.Clock;
        Application = new SimulatedProcess(this, "application") { TimerLatenessMs = Random.Pick([1, 30]) };
        SimulatedAmbient.Install(Application, seed);
    }

    public ulong Seed { get; }
    /// <summary>The name of the lasting fault, or null if the seed chooses it.</summary>
    public string? LastingFault { get; init; }
    public VirtualRandom Random { get; }
    public int ChannelCount { get; set; }
    public VirtualClock Clock { get; }
    public Site Primary { get; }
    public IReadOnlyList<Site> Sites => _sites;
    public Findings Findings => Primary.Core.Findings;
    public Finding? FirstFinding => Findings.First ?? _sites[^1].Core.Findings.First;

    /// <summary>The process of the workloads. No fault affects it, but in half of the seeds it is busy.</summary>
    public SimulatedProcess Application { get; }

    public TimeSpan Now => TimeSpan.FromTicks(Clock.Now.Nanoseconds / TimeSpan.NanosecondsPerTick);

    public ulong TraceHash => _sites.Aggregate(0UL, (hash, site) => hash ^ site.Cluster.Trace.Hash);

    /// <summary>
    /// Returns the wall clock in ticks. Each reading is later than the last, because code may spin through the last
    /// fraction of a millisecond, which no timer can wait for.
    /// </summary>
    public long ReadClock() => _lastReading = Math.Max(_lastReading + 1, Primary.Cluster.WallClock.UtcTicks);

    public void Log(Func<string> line) => Primary.Cluster.Trace.Line(line);

    public Task PassAsync(double seconds) => Primary.Cluster.DelayAsync(TimeSpan.FromSeconds(seconds));

    public Task PassUpToAsync(double seconds) => PassAsync(seconds * (1 + Random.Next(1000)) / 1000);

    public void Every(TimeSpan interval, Action action) => Clock.After(interval, () =>
    {
        action();
        Every(interval, action);
    });

    /// <summary>Adds a second cluster. It has its own simulator, which follows the clock of the first.</summary>
    public async Task<Site> StartSecondSiteAsync()
    {
        var site = new Site(this, 2, Random.Next(), new SimulationOptions { Trace = _trace });
        _sites.Add(site);
        site.Cluster.Clock.Advance(Clock.Now);
        Every(SecondSiteLagMax, () =>
        {
            site.Cluster.Clock.At(Clock.Now, static () => { });
            site.Cluster.RunUntil(() => site.Cluster.Clock.Now >= Clock.Now, TimeSpan.FromDays(1));
        });
        await site.StartAsync();
        return site;
    }

    /// <summary>Connects a client's options to the simulated network.</summary>
    /// <param name="isBehindProxy">Whether the client cannot reach the addresses that the nodes advertise.</param>
    /// <param name="region">See <see cref="NetworkChannel.Region"/>.</param>
    public KvClientOptions Attach(KvClientOptions options, SimulatedProcess process, bool isBehindProxy = false,
        int? region = null)
    {
        (options.TimeProvider, options.SimulatedRegion) = (process, null);
        options.Channels = (url, observer, clusterId, generation) => new NetworkChannel(this, process, url)
        {
            Observer = observer, ClusterId = clusterId, Generation = generation, IsBehindProxy = isBehindProxy,
            Region = region,
        };
        return options;
    }

    public KvClient Connect(Site site) => KvClient.Create(site.Endpoints(), Attach(new(), Application));

    /// <summary>Drives a run that must finish within the limit, and returns its first violation, or null.</summary>
    public async Task<string?> CheckAsync(Func<Task> run, TimeSpan limit)
    {
        Clock.After(limit, () => Findings.Report(ProgressCheck.Name, "the run does not finish"));
        try
        {
            await DriveAsync(run());
            return FirstFinding is { } finding ? $"{finding.Check}: {finding.Message}" : null;
        }
        catch (Exception e)
        {
            return e is ViolationException ? e.Message : e.ToString();
        }
    }

    /// <summary>
    /// Runs the simulation until the task is complete or a check has failed. The thread pool has one worker, and the
    /// simulator takes a step only when the pool has no other work, so the seed decides the order of everything.
    /// </summary>
    public async Task DriveAsync(Task task)
    {
        ThreadPool.GetMaxThreads(out var workers, out _);
        if (workers != 1) throw new InvalidOperationException($"The thread pool has {workers} workers instead of one.");
        bool IsOver() => task.IsCompleted || FirstFinding is not null;
        Func<bool> mustYield = () => ThreadPool.PendingWorkItemCount > 0 || IsOver();
        for (var (spins, since) = (0, Clock.Now); !IsOver(); await Task.Yield())
        {
            try
            {
                Primary.Cluster.RunUntil(mustYield, TimeSpan.FromDays(1));
            }
            catch (LifeEndedException)
            {
                Log(() => "a timer has used a node that has ended");
            }
            (spins, since) = Clock.Now == since ? (spins + 1, since) : (0, Clock.Now);
            if (spins > SpinsMax) Findings.Report(ProgressCheck.Name, "a task spins without waiting");
        }
        // Work that is still queued would draw the random numbers of the next seed.
        for (var spins = 0; ThreadPool.PendingWorkItemCount > 0 && spins < SpinsMax; spins++) await Task.Yield();
        if (FirstFinding is null) await task;
    }
}
