using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Http;

/// <summary>The iterators, counts and pages of every API show one state, whatever happens meanwhile.</summary>
public sealed class SnapshotIterationTests(SingleNode node) : IClassFixture<SingleNode>, IAsyncLifetime
{
    private static readonly string[] Keys = ["a/1", "a/2", "a/3", "a/5", "a/7", "a/8"];

    private readonly string _keyspace = $"k{Guid.NewGuid():N}";
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);
    private readonly HttpClient _http = new();
    private KvClient _client = null!;

    public enum Reader
    {
        Sdk,
        SdkIndex,
        Grpc,
        Http,
        HttpIndex,
    }

    private KvKeyspace Data => _client.Keyspace(_keyspace);

    private ApiClient Api => new(_http, node.Endpoint, _keyspace);

    public static TheoryData<Reader> Readers => [.. Enum.GetValues<Reader>()];

    public async Task InitializeAsync()
    {
        _client = await KvClient.ConnectAsync([node.Endpoint],
            new KvClientOptions { Timeout = Patiently.Limit, ConnectTimeout = Patiently.Limit });
        await _client.Keyspaces.CreateAsync(_keyspace);
        await Data.Indexes.CreateAsync(new("a/", "state", new KvIndexField("/state")));
        await WriteAllAsync("old");
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        _channel.Dispose();
        _http.Dispose();
    }

    [Theory]
    [MemberData(nameof(Readers))]
    public async Task An_iteration_keeps_its_snapshot_through_writes_and_splits(Reader reader)
    {
        // The first round starts in one range, and the second in two.
        foreach (var (order, splitKey) in new[] { (KvScanOrder.Descending, "a/6"), (KvScanOrder.Ascending, "a/4") })
        {
            await WriteAllAsync($"before {order}");
            List<(string Key, string Value)> read = [];
            await foreach (var entry in ReadAsync(reader, order))
            {
                read.Add(entry);
                if (read.Count > 1) continue;
                await WriteAllAsync("after");
                await SplitAsync(splitKey);
            }

            Assert.Equal(order == KvScanOrder.Ascending ? Keys : Enumerable.Reverse(Keys), read.Select(e => e.Key));
            Assert.All(read, entry => Assert.Equal(Record($"before {order}"), entry.Value));
        }
    }

    [Theory]
    [MemberData(nameof(Readers))]
    public async Task An_iteration_survives_the_move_and_merge_of_unchanged_ranges(Reader reader)
    {
        await SplitAsync("a/4");
        await Data.PutAsync("z", "raises the revision of the upper range");

        List<string> read = [];
        await foreach (var (key, _) in ReadAsync(reader, KvScanOrder.Ascending))
        {
            read.Add(key);
            if (read.Count > 1) continue;
            await MergeAsync();
        }

        Assert.Equal(Keys, read);
    }

    [Theory]
    [MemberData(nameof(Readers))]
    public async Task An_iteration_that_outlasts_the_history_fails_with_the_remedy(Reader reader)
    {
        await SplitAsync("a/4");
        await using var entries = ReadAsync(reader, KvScanOrder.Ascending).GetAsyncEnumerator();
        Assert.True(await entries.MoveNextAsync());

        await Data.CompactAsync((await Data.PutAsync("a/8", Record("new"))).Revision, "a/8");

        var error = await Assert.ThrowsAnyAsync<Exception>(async () =>
        {
            while (await entries.MoveNextAsync()) Assert.Equal(Record("old"), entries.Current.Value);
        });
        Assert.Contains("read page by page", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_count_a_page_and_a_get_of_many_keys_never_see_part_of_a_transaction()
    {
        await SplitAsync("a/4");
        Func<Task<long>>[] counts =
        [
            () => Data.CountAsync("a/"),
            async () => (await Data.ScanPageAsync("a/", size: 100)).Items.Count,
            async () => (long)(await Api.GetAsync("count?prefix=a/")).Json["count"]!,
            async () => (await Api.GetAsync("keys?prefix=a/")).Json["items"]!.AsArray().Count,
            async () => (await Data.GetAsync([.. Keys, "a/0"])).Count(entry => entry is not null),
        ];
        using var stop = new CancellationTokenSource();
        var moving = MoveAsync("a/8", "a/0", stop.Token);

        List<long> seen = [];
        for (var round = 0; round < 30; round++)
            foreach (var count in counts) seen.Add(await count());
        await stop.CancelAsync();
        await moving;

        Assert.Equal([Keys.Length], seen.Distinct());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_status_of_a_queue_counts_a_job_that_changes_its_state_once(bool isSplit)
    {
        var (ready, delayed) = ("queue/q/jobs/1", "queue/q/jobs.waiting/99999999999999/1/1");
        await Data.PutAsync(ready, "job");
        if (isSplit) await SplitAsync("queue/q/jobs/");
        using var stop = new CancellationTokenSource();
        var moving = MoveAsync(ready, delayed, stop.Token);

        List<long> seen = [];
        for (var round = 0; round < 60; round++)
        {
            var status = (await Api.GetAsync("queues/q/status")).Json;
            seen.Add((long)status["ready"]! + (long)status["delayed"]!);
        }
        await stop.CancelAsync();
        await moving;

        Assert.Equal([1], seen.Distinct());
    }

    [Fact]
    public async Task A_range_that_was_empty_at_the_start_stays_empty()
    {
        await _client.PutAsync("a/1", "1");
        await _client.PutAsync("a/2", "1");
        var api = new ApiClient(_http, node.Endpoint);
        var (kv, request) = (new Kv.KvClient(_channel), new ScanRequest { Limit = 1 });
        await using var sdk = _client.ScanAsync(KvRange.All).GetAsyncEnumerator();
        Assert.True(await sdk.MoveNextAsync());
        var cursor = (await api.GetAsync("keys?limit=1&snapshot=all"))["cursor"];
        request.Resume = (await kv.ScanAsync(request)).Next;

        await _client.PutAsync("u/1", "1");

        Assert.Equal((true, false), (await sdk.MoveNextAsync(), await sdk.MoveNextAsync()));
        Assert.Single((await api.GetAsync($"keys?cursor={cursor}")).Json["items"]!.AsArray());
        Assert.Equal(["a/2"], await ReadByGrpcAsync(request).Select(entry => entry.Key).ToListAsync());
    }

    [Fact]
    public async Task A_plain_cursor_and_a_scan_per_range_read_the_current_state()
    {
        await SplitAsync("a/4");
        var cursor = (await Api.GetAsync("keys?prefix=a/&limit=5"))["cursor"];
        var request = new ScanRequest { Keyspace = _keyspace, PerRange = true };
        request.Resume = (await new Kv.KvClient(_channel).ScanAsync(request)).Next;

        await WriteAllAsync("new");

        var rest = await Api.GetAsync($"keys?prefix=a/&cursor={cursor}");
        Assert.Equal(Record("new"), (string?)rest.Json["items"]![0]!["value"]);
        Assert.Equal(Record("new"), (await ReadByGrpcAsync(request).FirstAsync()).Value);
    }

    [Fact]
    public async Task Only_a_linearizable_read_that_needs_several_ranges_takes_a_snapshot()
    {
        await SplitAsync("a/4");
        var before = await SnapshotCallsAsync();

        await Data.ScanAsync(new KvRange("a/1", "a/4"), new KvScanOptions { PageSize = 1 }).ToListAsync();
        await Data.ScanAsync("a/", new KvScanOptions { Limit = 2 }).ToListAsync();
        await Data.CountAsync("a/", new KvScanOptions { Consistency = KvConsistency.Stale });
        foreach (var path in (string[])["keys?limit=2", "keys?end=a/4&limit=1&snapshot=all", "count?snapshot=range"])
            (await Api.GetAsync(path)).Expect(200);
        Assert.Equal(before, await SnapshotCallsAsync());

        Assert.Equal(Keys.Length, await Data.CountAsync("a/", new() { Consistency = KvConsistency.Quorum }));
        Assert.NotEqual(before, await SnapshotCallsAsync());

        async Task<string> SnapshotCallsAsync() => string.Join('\n',
            (await _http.GetStringAsync(new Uri($"http://{node.Options.HttpAddress}/metrics"))).Split('\n')
                .Where(line => line.Contains("operation=\"snapshot\"", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_corrupt_cursor_and_the_cursor_of_a_replaced_keyspace_are_refused()
    {
        var cursor = (await Api.GetAsync("keys?limit=1&snapshot=all"))["cursor"]!;
        for (var length = cursor.IndexOf('.', StringComparison.Ordinal) + 1; length < cursor.Length; length++)
            (await Api.GetAsync($"keys?cursor={cursor[..length]}")).Expect(400);
        (await Api.GetAsync("keys?snapshot=true")).Expect(400);

        await _client.Keyspaces.DropAsync(_keyspace);
        await _client.Keyspaces.CreateAsync(_keyspace);
        await WriteAllAsync("new");

        (await Api.GetAsync($"keys?cursor={cursor}")).Expect(410, "COMPACTED");
    }

    [Fact]
    public async Task A_bound_may_be_longer_than_a_key()
    {
        await SplitAsync("a/4");
        var keys = new KvRange("a/1" + new string('x', 5000), "a/7" + new string('x', 5000));
        var request = new ScanRequest
        {
            Keyspace = _keyspace, Start = ByteString.CopyFrom(keys.Start.Span),
            End = ByteString.CopyFrom(keys.End.Span),
        };

        Assert.Equal(Keys[1..5], await Data.ScanAsync(keys).Select(entry => entry.KeyText).ToArrayAsync());
        Assert.Equal(4, await Data.CountAsync(keys));
        Assert.Equal(Keys[1..5], await ReadByGrpcAsync(request).Select(entry => entry.Key).ToArrayAsync());
    }

    private static string Record(string state) => $$"""{"state":"{{state}}"}""";

    private async Task WriteAllAsync(string state) =>
        await Data.Transaction().Then(Keys.Select(key => KvOperation.Put(key, Record(state)))).CommitAsync();

    /// <summary>Moves a record back and forth between two keys.</summary>
    private async Task MoveAsync(string from, string to, CancellationToken stop)
    {
        for (; !stop.IsCancellationRequested; (from, to) = (to, from))
            await Data.Transaction().Then(KvOperation.Delete(from), KvOperation.Put(to, Record("old")))
                .CommitAsync(null, CancellationToken.None);
    }

    private async Task SplitAsync(string key) =>
        await _client.Cluster.SplitRangeAsync(key, new KvSplitOptions { Keyspace = _keyspace });

    private async Task MergeAsync()
    {
        var split = await RangesAsync();
        if (split[0].Group != split[1].Group) await _client.Cluster.MoveRangeAsync(split[1].Id, split[0].Group);

        var moved = await RangesAsync();
        await _client.Cluster.MergeRangesAsync(moved[0].Id, moved[1].Id, KvMergeMode.DiscardHistory);

        async Task<List<KvRangePlace>> RangesAsync() =>
            [.. (await _client.Cluster.MapAsync()).Ranges.Where(range => range.Keyspace == _keyspace)];
    }

    /// <summary>Reads the records in pages of two.</summary>
    private IAsyncEnumerable<(string Key, string Value)> ReadAsync(Reader reader, KvScanOrder order)
    {
        var isDescending = order == KvScanOrder.Descending;
        var query = $"prefix=a/&limit=2&snapshot=all&reverse={(isDescending ? "true" : "false")}";
        return reader switch
        {
            Reader.Sdk => Data.ScanAsync("a/", new KvScanOptions { PageSize = 2, Order = order })
                .Select(entry => (entry.KeyText, entry.ValueText)),
            Reader.SdkIndex => Data.Indexes.ScanAsync("a/", "state", new() { Size = 2, Order = order })
                .Select(entry => (entry.KeyText, entry.ValueText)),
            Reader.Grpc => ReadByGrpcAsync(new ScanRequest
            {
                Keyspace = _keyspace, End = ByteString.CopyFromUtf8("b"), Limit = 2, Descending = isDescending,
            }),
            Reader.Http => ReadByHttpAsync($"keys?{query}"),
            _ => ReadByHttpAsync($"indexes/state/query?{query}"),
        };
    }

    private async IAsyncEnumerable<(string Key, string Value)> ReadByGrpcAsync(ScanRequest request)
    {
        do
        {
            var page = await new Kv.KvClient(_channel).ScanAsync(request);
            foreach (var kv in page.Kvs) yield return (kv.Key.ToStringUtf8(), kv.Value.ToStringUtf8());
            request.Resume = page.Next;
        }
        while (!request.Resume.IsEmpty);
    }

    private async IAsyncEnumerable<(string Key, string Value)> ReadByHttpAsync(string path)
    {
        for (var cursor = ""; cursor is not null;)
        {
            var page = (await Api.GetAsync($"{path}&cursor={cursor}")).Expect(200);
            foreach (var item in page.Json["items"]!.AsArray())
                yield return ((string)item!["key"]!, (string)item["value"]!);
            cursor = page["cursor"];
        }
    }
}
