using System.Text;
using KvStore.Client;
using KvStore.Client.Internal;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;
using Microsoft.Extensions.Configuration;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>
/// Applications behave the same before and after a range split, wherever the split divides their keys.
/// </summary>
public abstract class DivisibleKeysTests(SingleNode node)
{
    private static readonly KvScanOptions OneSnapshot = new() { PageSize = 1 };

    protected SingleNode Node => node;

    protected abstract string Keyspace { get; }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_transaction_over_several_units_needs_no_flag(KvTransport transport)
    {
        var prefix = $"{transport}/";
        await using var client = await ConnectAsync(prefix, transport);
        await using var admin = await ConnectAsync(prefix);
        var (low, high) = ($"{prefix}1/a", $"{prefix}9/a");
        for (var round = 1; round <= 2; round++)
        {
            var value = $"round {round}";
            // Concurrent calls share a batch, in which only some transactions span more than one range.
            await Task.WhenAll(Enumerable.Range(0, 8).Select(i => client.Transaction()
                .Then(KvOperation.Put($"{prefix}1/{i}", value), KvOperation.Put($"{prefix}{i + 2}/b", value))
                .CommitAsync().AsTask()));
            await client.Transaction().Then(KvOperation.Put(high, value), KvOperation.Put(low, value)).CommitAsync();
            var refused = await client.Transaction().When(KvCompare.Missing(high)).Then(KvOperation.Delete(low))
                .Else(KvOperation.Get(low)).CommitAsync();
            Assert.Equal((false, value), (refused.Succeeded, refused.Get(0).Entry?.ValueText));
            Assert.Equal(18, await client.CountAsync(KvRange.Prefix(prefix)));
            Assert.Equal(18, await client.DeleteAsync(KvRange.Prefix(prefix)));
            Assert.Empty(await client.ScanAsync(KvRange.Prefix(prefix)).ToListAsync());
            if (round == 1) await CutAsync(admin, $"{prefix}5/");
        }
    }

    [Fact]
    public async Task An_interval_watch_refuses_a_start_revision_before_the_first_split_and_resumes_from_a_token()
    {
        await using var client = await ConnectAsync("watch/");
        var all = KvRange.Prefix("watch/");
        var token = (await client.SnapshotAsync([all])).ResumeToken;
        var from = new KvWatchOptions { FromRevision = (await client.PutAsync("watch/1/a", "x")).Revision };
        for (var round = 1; round <= 2; round++)
        {
            var refusal = await Assert.ThrowsAsync<KvInvalidArgumentException>(
                async () => await client.WatchAsync(all, from).FirstAsync());
            Assert.Contains("not comparable. Use ResumeFrom with", refusal.Message, StringComparison.Ordinal);
            var single = await client.WatchAsync(KvRange.Single("watch/1/a"), from).FirstAsync();
            Assert.Equal("watch/1/a", single.Events[0].KeyText);
            if (round == 1) await CutAsync(client, "watch/5/");
        }

        await client.PutAsync("watch/9/a", "x");
        var keys = await client.WatchAsync(all, new KvWatchOptions { ResumeFrom = token })
            .SelectMany(batch => batch.Events).Select(change => change.KeyText).Take(2).ToListAsync();
        Assert.Equal(["watch/1/a", "watch/9/a"], keys.Order());
    }

    [Fact]
    public async Task A_snapshot_scan_shows_one_state_even_if_its_client_has_missed_the_split()
    {
        await using var admin = await ConnectAsync("scan/");
        await WriteAsync("old");
        await using var client = await ConnectAsync("scan/");
        await CutAsync(admin, "scan/5");

        Assert.Equal(["old", "old"], await ReadWhileWritingAsync(OneSnapshot, "new"));
        var perRange = new KvScanOptions { Isolation = KvScanIsolation.PerRange };
        Assert.Equal(["new", "newer"], await ReadWhileWritingAsync(perRange, "newer"));
        Assert.Equal(2, await client.CountAsync(KvRange.Prefix("scan/"), OneSnapshot));
        var last = OneSnapshot with { Order = KvScanOrder.Descending, Limit = 1 };
        Assert.Equal("9", (await client.WithPrefix("scan/").ScanAsync(KvRange.All, last).SingleAsync()).KeyText);

        async Task WriteAsync(string value) => await admin.Transaction()
            .Then(KvOperation.Put("scan/1", value), KvOperation.Put("scan/9", value)).CommitAsync();

        async Task<List<string>> ReadWhileWritingAsync(KvScanOptions options, string value)
        {
            var values = new List<string>();
            await foreach (var entry in client.ScanAsync(KvRange.Prefix("scan/"), options))
            {
                if (values.Count == 0) await WriteAsync(value);
                values.Add(entry.ValueText);
            }
            return values;
        }
    }

    [Fact]
    public async Task A_prefix_can_be_deleted_in_pieces()
    {
        await using var client = await ConnectAsync("piece/");
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => client.PutAsync($"piece/{i}", "x").AsTask()));
        await client.PutAsync("piece0", "stays");
        await CutAsync(client, "piece/5");

        var deletion = new SteppedDeletion(client, null) { StepKeysMax = 3 };
        Assert.Equal(10, await deletion.DeleteAsync(KvRange.Prefix("piece/"), CancellationToken.None));
        Assert.Equal("piece0", (await client.ScanAsync(KvRange.Prefix("piece")).SingleAsync()).KeyText);
    }

    [Fact]
    public async Task A_work_queue_delivers_and_completes_its_jobs_in_order()
    {
        await using var client = await ConnectAsync("queue/");
        var queue = new KvWorkQueue(client, "q");
        var ids = new List<string>();
        for (var i = 0; i < 3; i++) ids.Add(await queue.EnqueueAsync("job"));
        foreach (var id in ids)
        {
            await using var job = await queue.TakeAsync();
            if (id == ids[0]) await CutAsync(client, $"queue/q/jobs/{ids[2]}");
            Assert.Equal(id, job.Id);
            await job.CompleteAsync([KvOperation.Put($"queue/q/done/{id}", "")]);
        }

        var waiting = queue.TakeAsync();
        var last = await queue.EnqueueAsync("job");
        await using var taken = await waiting;
        Assert.Equal((last, 1), (taken.Id, await queue.CountAsync()));
    }

    [Fact]
    public async Task An_event_stream_is_read_without_gaps_consumed_and_trimmed()
    {
        await using var client = await ConnectAsync("stream/");
        var stream = new KvEventStream(client, "s");
        await stream.AppendAsync(["1"]);
        await CutAsync(client, $"stream/s/events/{3:D20}");

        var read = new List<long>();
        await foreach (var item in stream.ReadAsync())
        {
            if (read.Count == 0) await stream.AppendAsync(["2", "3", "4"], expectedVersion: 1);
            read.Add(item.Version);
        }
        Assert.Equal([1], read);
        Assert.Equal(4, await stream.ConsumeBatchAsync("g", (tx, _) => tx.IncrementAsync("handled").AsTask()));
        Assert.Equal("4", (await client.GetAsync("handled"))?.ValueText);
        Assert.Equal(3, await stream.TrimAsync(3));
        Assert.Equal(4, (await stream.ReadAsync().SingleAsync()).Version);
    }

    [Fact]
    public async Task A_scheduler_runs_jobs_whose_index_is_in_another_range()
    {
        await using var client = await ConnectAsync("scheduler/");
        var scheduler = new KvScheduler(client, "s");
        await scheduler.ScheduleAsync("first", KvSchedule.Once(DateTimeOffset.UtcNow));
        await CutAsync(client, "scheduler/s/j");
        await using (var run = await scheduler.TakeAsync()) await run.CompleteAsync();
        await scheduler.ScheduleAsync("second", KvSchedule.Once(DateTimeOffset.UtcNow));
        await using (var run = await scheduler.TakeAsync()) await run.CompleteAsync();

        var left = await client.ScanAsync(KvRange.Prefix("scheduler/")).Select(entry => entry.KeyText).ToListAsync();
        Assert.Empty(left);
    }

    [Fact]
    public async Task Configuration_never_shows_half_of_a_transaction()
    {
        await using var client = await ConnectAsync("config/");
        await WriteAsync(0);
        using var configuration = (ConfigurationRoot)new ConfigurationBuilder().AddKvStore(client, "config/").Build();
        var seen = new System.Collections.Concurrent.ConcurrentQueue<(string? A, string? Z)>();
        using var reloads = Microsoft.Extensions.Primitives.ChangeToken.OnChange(configuration.GetReloadToken,
            () => seen.Enqueue((configuration["a"], configuration["z"])));
        await CutAsync(client, "config/m");
        for (var i = 1; i <= 20; i++) await WriteAsync(i);

        await Patiently.UntilAsync(() => seen.Contains(("20", "20")), "the last change has arrived");
        Assert.All(seen, pair => Assert.Equal(pair.A, pair.Z));

        async Task WriteAsync(int value) => await client.Transaction()
            .Then(KvOperation.Put("config/a", $"{value}"), KvOperation.Put("config/z", $"{value}")).CommitAsync();
    }

    [Fact]
    public async Task A_service_registry_follows_instances_in_both_parts_of_a_split()
    {
        await using var client = await ConnectAsync("services/");
        var registry = new KvServiceRegistry(client);
        var timeToLive = TimeSpan.FromMinutes(5);
        await using var first = await registry.RegisterAsync("s", "a", "http://a", timeToLive: timeToLive);
        await using var lists = registry.WatchAsync("s").GetAsyncEnumerator();
        await ExpectAsync(1);
        await CutAsync(client, "services/s/m");
        await using (await registry.RegisterAsync("s", "z", "http://z", timeToLive: timeToLive)) await ExpectAsync(2);
        await ExpectAsync(1);

        Assert.Equal("http://a", Assert.Single(await registry.ListAsync("s")).Address);

        async Task ExpectAsync(int instances)
        {
            do Assert.True(await lists.MoveNextAsync().AsTask().WaitAsync(Patiently.Limit));
            while (lists.Current.Count != instances);
        }
    }

    /// <summary>Makes it possible to split the keyspace directly under the prefix.</summary>
    protected abstract Task AllowCutsAsync(KvClient client, string prefix);

    protected async Task<KvClient> ConnectAsync(string prefix, KvTransport transport = KvTransport.Session)
    {
        var client = await KvClient.ConnectAsync([node.Endpoint], new KvClientOptions
        {
            DefaultKeyspace = Keyspace, Transport = transport, Timeout = Patiently.Limit,
            ConnectTimeout = Patiently.Limit,
        });
        await AllowCutsAsync(client, prefix);
        return client;
    }

    protected async Task CutAsync(KvClient client, string key)
    {
        for (var i = 0; i < key.Length - 1; i++)
            if (key[i] == '/') await AllowCutsAsync(client, key[..(i + 1)]);
        var parts = await client.Cluster.SplitRangeAsync(key);
        Assert.Equal(key, Encoding.UTF8.GetString(parts[1].Keys.Start.Span));
    }
}
