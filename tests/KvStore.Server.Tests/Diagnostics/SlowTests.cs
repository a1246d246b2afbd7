using KvStore.Client;
using KvStore.Client.Diagnostics;
using KvStore.Client.Transactions;
using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.Server.Telemetry;
using KvStore.Server.Tests.EndToEnd;
using static KvStore.Server.Tests.Diagnostics.TopTests;

namespace KvStore.Server.Tests.Diagnostics;

public sealed class SlowTests : IAsyncLifetime
{
    private static readonly TimeSpan Long = TimeSpan.FromMilliseconds(300);

    private readonly StalledDisk[] _disks = [new(), new()];
    private SomeNodes? _nodes;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var disk in _disks) disk.GoOn();
        if (_nodes is not null) await _nodes.DisposeAsync();
    }

    [Fact]
    public async Task A_slow_write_names_the_disk_of_the_leader_or_of_the_follower()
    {
        await using var client = await StartAsync(replicas: 2);
        await client.PutAsync("a/0", "1");
        foreach (var slow in (ulong[])[1, 2])
        {
            _disks[slow - 1].Stall();
            var paused = GC.GetTotalPauseDuration();
            var put = client.PutAsync($"a/{slow}", "1").AsTask();
            // The stall must outlast any pause of this process, which would otherwise explain it.
            await UntilAsync(client, report => report.SlowDisks.Any(disk => disk.Node == slow && disk.IsStalled
                && disk.Longest > 3 * Long + (GC.GetTotalPauseDuration() - paused)));
            _disks[slow - 1].GoOn();
            await put;

            var call = (await client.Cluster.Diagnostics.SlowAsync()).Calls
                .Last(each => NameOf(each.Key) == $"default a/{slow}");
            Assert.Contains(slow, call.SlowDisks);
            Assert.Matches("^the disks? of node", call.Cause);
            Assert.True((call.Node == slow ? call.Sync : call.Replication) + call.Queue > Long / 2);
            Assert.Equal(call.Duration,
                call.Queue + call.LockWait + call.Sync + call.Replication + call.Apply + call.Other);
        }
    }

    [Fact]
    public async Task Calls_that_wait_for_a_lock_name_the_key_and_the_transaction()
    {
        await using var client = await StartAsync(replicas: 1);
        await using var unary = await SingleNode.ConnectAsync(_nodes!.Endpoints, transport: KvTransport.Unary);
        var map = await client.Cluster.MapAsync();
        var keys = ((string[])["a/1", "h/1", "u/1"]).Select(key => (Key: key, map.Ranges.Last(range =>
            range.Keyspace == "default" && range.Keys.Start.Span.SequenceCompareTo(((KvBytes)key).Span) <= 0).Group))
            .OrderBy(each => each.Group)
            .Select(each => (each.Key, map.Groups.Single(group => group.Id == each.Group).Replicas[0].Node)).ToList();
        var (locked, stalled) = (keys[0], keys.First(each => each.Node != keys[0].Node));
        foreach (var each in (KvClient[])[client, unary])
            foreach (var (key, _) in keys) await each.PutAsync(key, "0");

        // The transaction locks its key in the other group, and then waits for the disk of its coordinator.
        _disks[stalled.Node - 1].Stall();
        var holder = CommitAsync(stalled.Key, locked.Key);
        await UntilAsync(client, report => report.HeldLocks.Count > 0);
        var held = (await client.Cluster.Diagnostics.SlowAsync()).HeldLocks[0].Holder;
        Assert.Equal(("transaction", $"default {locked.Key}", "127.0.0.1"), (held.Kind, NameOf(held.Key), held.Client));
        Task[] waiters =
        [
            client.GetAsync(locked.Key).AsTask(), unary.ScanAsync(KvRange.Prefix(locked.Key)).ToListAsync().AsTask(),
            unary.PutAsync(locked.Key, "2").AsTask(), CommitAsync(locked.Key, stalled.Key),
        ];
        await Patiently.UntilAsync(() => _nodes.Server(locked.Node).Node!.TransactionCounts.LockConflicts >= 2,
            "the put and the transaction wait");
        var age = (await client.Cluster.Diagnostics.SlowAsync()).HeldLocks[0].Held;
        await UntilAsync(client, report => report.HeldLocks[0].Held > age + Long);
        _disks[stalled.Node - 1].GoOn();
        await Task.WhenAll([holder, .. waiters]);

        var calls = (await client.Cluster.Diagnostics.SlowAsync()).Calls;
        var waited = calls.Where(call => call.Lock?.Id == held.Id).ToList();
        Assert.Equal(["get", "put", "scan", "transaction"], waited.Select(call => call.Operation).Distinct().Order());
        Assert.All(waited, call => Assert.Equal($"default {locked.Key}", NameOf(call.Lock!.Key)));
        Assert.Contains($"'{locked.Key}' was locked by transaction {held.Id} from 127.0.0.1",
            waited.Select(call => call.Cause));
        Assert.Contains(calls, call => call.Lock is null && call.SlowDisks.Contains(stalled.Node));
        var top = await client.Cluster.Diagnostics.TopAsync(new() { Order = KvTopOrder.LockWait });
        Assert.Equal($"default {locked.Key}", NameOf(top.Keys[0].Key));

        async Task CommitAsync(string first, string second) => await client.Transaction().AcrossRanges()
            .Then(KvOperation.Put(first, "1"), KvOperation.Put(second, "1")).CommitAsync();
    }

    [Fact]
    public void A_flood_of_slow_calls_displaces_neither_a_rare_cause_nor_a_much_slower_call()
    {
        var history = new SlowCallHistory();
        Add(CallStage.LockWait, milliseconds: 100, at: 0);
        for (var at = 0; at < 100_000; at += 10) Add(CallStage.Sync, at == 99_990 ? 900 : 100, at);

        var (calls, count) = history.Read();
        Assert.Equal((10_001, 1 + SlowCallHistory.CallsPerStage), (count, calls.Count));
        Assert.Single(calls, call => call.Stages[(int)CallStage.LockWait] > TimeSpan.Zero);
        Assert.Single(calls, call => call.Stages[(int)CallStage.Sync].TotalMilliseconds == 900);

        void Add(CallStage stage, int milliseconds, long at)
        {
            var (stages, end) = (new TimeSpan[(int)CallStage.Other + 1], new MonotonicTime(at * 1_000_000));
            stages[(int)stage] = TimeSpan.FromMilliseconds(milliseconds);
            var call = new ServedCall("put", default, Range: null, end + -stages[(int)stage]);
            history.Add(call, "k"u8, stages, conflict: null, error: null, end);
        }
    }

    private static Task UntilAsync(KvClient client, Func<KvSlowReport, bool> isSo) =>
        Patiently.UntilAsync(async () => isSo(await client.Cluster.Diagnostics.SlowAsync()), "the report shows it");

    private async Task<KvClient> StartAsync(int replicas)
    {
        _nodes = await SomeNodes.StartAsync(2, replicas, _disks);
        var client = await SingleNode.ConnectAsync(_nodes.Endpoints);
        await client.Cluster.UpgradeAsync();
        return client;
    }
}
