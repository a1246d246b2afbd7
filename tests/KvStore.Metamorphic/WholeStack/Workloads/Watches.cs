using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Each client watches all keys. From time to time it stops, also at the very first batch, and resumes from its token
/// after a pause, also with a new connection. It must see every version of every key once and in order, and its own
/// writes in time.
/// </summary>
internal sealed class Watches(StackWorld world) : Workload(world)
{
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(1);

    private readonly Dictionary<Caller, Watcher> _watchers = [];
    private bool _isOver;

    public override async Task PrepareAsync(Caller caller)
    {
        var snapshot = await caller.Client.SnapshotAsync();
        var versions =
            await snapshot.ScanAsync(KvRange.All).ToDictionaryAsync(entry => entry.KeyText, entry => entry.Version);
        _watchers[caller] = new Watcher(versions) { Token = snapshot.ResumeToken };
        World.Application.Run(async () => await WatchAsync(caller.Client, _watchers[caller]));
    }

    public override async Task StepAsync(Caller caller)
    {
        var (key, watcher, progress) = (AnyKey("watched"), _watchers[caller], World.Primary.Progress);
        var write = await caller.TryAsync($"increment {key}", () => caller.Client.IncrementAsync(key).AsTask());
        var began = watcher.WaitsSince = World.Now;
        while (watcher.Versions.GetValueOrDefault(key) < (ulong)write.Value.Value)
        {
            progress.Check($"a watch lacks version {write.Value.Value} of {key}",
                began > watcher.ResumesAt ? began : watcher.ResumesAt, ProgressCheck.WatchBound);
            await World.PassAsync(0.1);
        }
        watcher.WaitsSince = null;
    }

    public override Task FinishAsync(KvClient client) => Task.FromResult(_isOver = true);

    private async Task WatchAsync(KvClient client, Watcher watcher)
    {
        var lifetimeMaxMs = World.Random.Pick([1000, 1000, 10_000, 60_000]);
        while (!_isOver)
        {
            var stopsAt = World.Now + TimeSpan.FromMilliseconds(World.Random.Next(lifetimeMaxMs));
            // A restart would rescue a watch that is stuck, and would postpone its bound.
            await ResumeAsync(client, watcher,
                () => World.Now >= stopsAt && !(World.Now - watcher.WaitsSince > 2 * PauseMax), CancellationToken.None);
            if (World.Random.Chance(60)) await ResumeAsync(client, watcher, () => true, CancellationToken.None);
            if (World.Random.Chance(50)) await ResumeInNewClientAsync(watcher);
        }
    }

    /// <summary>A new client has not measured any round trips, so its watch moves to the nearest replicas.</summary>
    private async Task ResumeInNewClientAsync(Watcher watcher)
    {
        var options = new KvClientOptions { LoggerFactory = new WatchFailoverCheck(World, "a new client") };
        await using var client = KvClient.Create(World.Primary.Endpoints(),
            World.Attach(options, World.Application, region: World.Random.Next(3)));
        using var stop = new CancellationTokenSource(PauseMax / 2, World.Application);
        await ResumeAsync(client, watcher, () => false, stop.Token);
    }

    private async Task ResumeAsync(KvClient client, Watcher watcher, Func<bool> stops, CancellationToken stop)
    {
        try
        {
            var options = new KvWatchOptions { ResumeFrom = watcher.Token, Bookmarks = KvWatchBookmarks.Deliver };
            await foreach (var batch in client.WatchAsync(KvRange.All, options, stop))
            {
                Apply(batch, watcher);
                if (stops()) break;
            }
        }
        catch (KvException e) when (e.IsTransient)
        {
            var progress = World.Primary.Progress;
            if (!_isOver) progress.Check($"a watch failed ({e.Message})", began: null, ProgressCheck.WatchBound);
        }
        catch (Exception e) when (e is OperationCanceledException ? stop.IsCancellationRequested
            : e is ObjectDisposedException && _isOver)
        {
            World.Log(() => "a watch has been stopped");
        }
        watcher.ResumesAt = World.Now + PauseMax;
        await World.PassUpToAsync(PauseMax.TotalSeconds / 2);
    }

    private void Apply(KvWatchBatch batch, Watcher watcher)
    {
        foreach (var (kind, entry, _) in batch.Events)
        {
            var last = watcher.Versions.GetValueOrDefault(entry.KeyText);
            Require(kind == KvWatchEventKind.Put ? entry.Version == last + 1 : last > 0,
                () => $"{kind} of {entry.KeyText} with version {entry.Version} follows version {last}");
            watcher.Versions[entry.KeyText] = kind == KvWatchEventKind.Put ? entry.Version : 0;
        }
        watcher.Token = batch.ResumeToken;
    }

    private sealed class Watcher(Dictionary<string, ulong> versions)
    {
        public Dictionary<string, ulong> Versions => versions;
        public required KvResumeToken Token { get; set; }
        /// <summary>Since when the client has been waiting for the event of its own write.</summary>
        public TimeSpan? WaitsSince { get; set; }
        /// <summary>The latest end of the client's last pause.</summary>
        public TimeSpan ResumesAt { get; set; }
    }
}
