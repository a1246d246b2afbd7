using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Each client watches all keys, and often resumes its watch from a token. It must see every version of every key once
/// and in order, and its own writes in time.
/// </summary>
internal sealed class Watches(StackWorld world) : Workload(world)
{
    private readonly Dictionary<Caller, Dictionary<string, ulong>> _versions = [];

    public override async Task PrepareAsync(Caller caller)
    {
        var snapshot = await caller.Client.SnapshotAsync();
        _versions[caller] =
            await snapshot.ScanAsync(KvRange.All).ToDictionaryAsync(entry => entry.KeyText, entry => entry.Version);
        World.Application.Run(async () => await WatchAsync(caller, snapshot.ResumeToken));
    }

    public override async Task StepAsync(Caller caller)
    {
        var key = AnyKey("watched");
        var write = await caller.TryAsync($"increment {key}", () => caller.Client.IncrementAsync(key).AsTask());
        for (var began = World.Now; _versions[caller].GetValueOrDefault(key) < (ulong)write.Value.Value;)
        {
            World.Primary.Progress.Check($"a watch lacks version {write.Value.Value} of {key}",
                began, ProgressCheck.WatchBound);
            await World.PassAsync(0.1);
        }
    }

    private async Task WatchAsync(Caller caller, KvResumeToken token)
    {
        var versions = _versions[caller];
        while (true)
        {
            try
            {
                var options = new KvWatchOptions { ResumeFrom = token, Bookmarks = KvWatchBookmarks.Deliver };
                await foreach (var batch in caller.Client.WatchAsync(KvRange.All, options))
                {
                    foreach (var (kind, entry, _) in batch.Events)
                    {
                        var last = versions.GetValueOrDefault(entry.KeyText);
                        Require(kind == KvWatchEventKind.Put ? entry.Version == last + 1 : last > 0,
                            () => $"{kind} of {entry.KeyText} with version {entry.Version} follows version {last}");
                        versions[entry.KeyText] = kind == KvWatchEventKind.Put ? entry.Version : 0;
                    }
                    token = batch.ResumeToken;
                    if (World.Random.ChanceIn(10)) break;
                }
            }
            catch (KvException e) when (e.IsTransient)
            {
                World.Primary.Progress.Check($"a watch failed ({e.Message})", began: null, ProgressCheck.WatchBound);
            }
            catch (ObjectDisposedException)
            {
                return;
            }
        }
    }
}
