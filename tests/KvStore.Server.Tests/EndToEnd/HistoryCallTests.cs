using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using static KvStore.Server.Tests.EndToEnd.WatchConversation;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>The gRPC calls for compaction, sorted and filtered reads, future watches and keyspace leases.</summary>
public sealed class HistoryCallTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private const string Etcd = "etcd";
    private readonly WatchConversation _talk = new(node.Endpoint);
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);

    private Kv.KvClient Kv => _talk.Kv;

    private Lease.LeaseClient Leases => new(_channel);

    public void Dispose()
    {
        _talk.Dispose();
        _channel.Dispose();
    }

    [Fact]
    public async Task Reads_and_watches_start_at_the_compaction_revision_and_not_before()
    {
        var before = await PutAsync("c", "1");
        var at = await PutAsync("c", "2");
        await Kv.CompactAsync(new() { Keyspace = Etcd, Revision = at });
        Assert.Equal(Bytes("2"), (await Get(at)).Kv.Value);
        await RefusedAsync(ErrorCode.Compacted, Get(before));
        await RefusedAsync(ErrorCode.Compacted, Kv.ScanAsync(new() { Keyspace = Etcd, Revision = before }));
        await RefusedAsync(ErrorCode.Compacted, InTransaction(new() { Key = Bytes("c"), Revision = before }));
        await RefusedAsync(ErrorCode.FutureRevision, InTransaction(new() { Key = Bytes("c"), Revision = at + 1 }));
        await RefusedAsync(ErrorCode.Compacted, Kv.CompactAsync(new() { Keyspace = Etcd, Revision = at }));
        await RefusedAsync(ErrorCode.FutureRevision, Kv.CompactAsync(new() { Keyspace = Etcd, Revision = at + 1 }));
        await RefusedAsync(ErrorCode.InvalidArgument, Kv.CompactAsync(new() { Keyspace = Etcd }));
        var history = await Kv.DescribeHistoryAsync(new() { Keyspace = Etcd });
        Assert.Equal((at, at, at), (history.Header.Revision, history.OldestRevision, history.CompactRevision));
        await _talk.CreateAsync(new() { WatchId = 1, Keyspace = Etcd, Key = Bytes("c"), FromRevision = before });
        Assert.Equal(before, (await _talk.NextAsync()).Ended.CompactRevision);
        await _talk.BeginAsync(new() { WatchId = 2, Keyspace = Etcd, Key = Bytes("c"), FromRevision = at });
        Assert.Equal(at, (await _talk.EventsAsync(1))[0].Kv.ModRevision);

        AsyncUnaryCall<GetResponse> Get(ulong revision) =>
            Kv.GetAsync(new() { Keyspace = Etcd, Key = Bytes("c"), Revision = revision });
    }

    [Fact]
    public async Task Paged_scans_and_transaction_gets_sort_filter_and_count_like_a_model()
    {
        var (random, start, end) = (new Random(1), Bytes("s/"), Bytes("s0"));
        var revisions = new List<ulong>();
        for (var i = 0; i < 30; i++) revisions.Add(await PutAsync($"s/{random.Next(12)}", $"{random.Next(4)}"));
        for (var i = 0; i < 60; i++)
        {
            var scan = new ScanRequest { Keyspace = Etcd, Start = start, End = end, Revision = Any() };
            var all = (await Kv.ScanAsync(scan)).Kvs;
            (scan.SortBy, scan.Descending, scan.KeysOnly) = ((SortTarget)(i % 5), random.Next(2) == 0, i % 7 == 0);
            (scan.MinModRevision, scan.MaxModRevision) = (Bound(), Bound());
            (scan.MinCreateRevision, scan.MaxCreateRevision) = (Bound(), Bound());
            (scan.Limit, scan.TotalCount) = ((uint)random.Next(1, 6), true);
            var expected = Select(all, scan);
            var result = (await InTransaction(new()
            {
                Key = start, End = end, Revision = scan.Revision, SortBy = scan.SortBy, Descending = scan.Descending,
                KeysOnly = scan.KeysOnly, Limit = scan.Limit, TotalCount = true,
                MinModRevision = scan.MinModRevision, MaxModRevision = scan.MaxModRevision,
                MinCreateRevision = scan.MinCreateRevision, MaxCreateRevision = scan.MaxCreateRevision,
            })).Results[0].Get;
            Assert.Equal(expected.Take((int)scan.Limit), result.Kvs);
            Assert.Equal((expected.Count > scan.Limit, all.Count), (result.More, (int)result.TotalCount));
            Assert.Equal(expected.Count, (int)(await Kv.ScanAsync(new ScanRequest(scan) { CountOnly = true })).Count);
            var read = new List<KeyValue>();
            do
            {
                var page = await Kv.ScanAsync(scan);
                read.AddRange(page.Kvs);
                Assert.Equal((all.Count, revisions[^1]), ((int)page.TotalCount, page.NewestRevision));
                Assert.Equal(read.Count >= expected.Count, (scan.Resume = page.Next).IsEmpty);
            }
            while (!scan.Resume.IsEmpty);
            Assert.Equal(expected, read);
        }

        ulong Any() => revisions[random.Next(revisions.Count)];
        ulong Bound() => random.Next(4) == 0 ? Any() : 0;
    }

    [Fact]
    public async Task An_order_or_a_total_count_cannot_span_ranges()
    {
        await RefusedAsync(ErrorCode.InvalidArgument, Kv.ScanAsync(new() { SortBy = SortTarget.Version }));
        await RefusedAsync(ErrorCode.InvalidArgument, Kv.ScanAsync(new() { TotalCount = true }));
        await RefusedAsync(ErrorCode.InvalidArgument, Kv.ScanAsync(new() { Keyspace = Etcd, SortBy = (SortTarget)9 }));
        var get = new TransactionOperation { Get = new() { Key = Bytes("a"), End = Bytes("z"), TotalCount = true } };
        await RefusedAsync(ErrorCode.InvalidArgument,
            Kv.TransactionAsync(new() { AcrossRanges = true, Success = { get } }));
    }

    [Fact]
    public async Task A_watch_of_the_future_skips_the_events_before_its_revision()
    {
        var now = await PutAsync("w", "0");
        var create = new WatchCreate { WatchId = 1, Keyspace = Etcd, Key = Bytes("w"), FromRevision = now + 3 };
        Assert.Equal(ErrorCode.FutureRevision, (await _talk.RefusedAsync(create)).Code);
        await _talk.CreateAsync(new WatchCreate(create) { AllowFuture = true });
        var created = await _talk.NextAsync();
        Assert.Equal((now + 2, now), (created.Header.Revision, created.Created.NewestRevision));
        await _talk.Call.RequestStream.WriteAsync(new WatchRequest { Progress = new() });
        Assert.Equal(now + 2, (await _talk.NextAsync()).Header.Revision);
        for (var i = 1; i <= 3; i++) await PutAsync("w", $"{i}");
        Assert.Equal(Bytes("3"), (await _talk.EventsAsync(1))[0].Kv.Value);
    }

    [Fact]
    public async Task A_watch_without_events_receives_bookmarks()
    {
        await _talk.BeginAsync(new()
        {
            WatchId = 1, Keyspace = Etcd, Key = Bytes("n"), NoPuts = true, NoDeletes = true, AllowNoEvents = true,
        });
        var written = await PutAsync("n", "1");
        await _talk.Call.RequestStream.WriteAsync(new WatchRequest { Progress = new() });
        WatchUpdate update;
        do Assert.NotNull((update = await _talk.NextAsync()).Bookmark);
        while (update.Header.Revision < written);
    }

    [Theory]
    [InlineData(1UL)]
    [InlineData(ulong.MaxValue - 4)]
    public async Task A_lease_of_a_keyspace_has_any_id_and_can_have_it_again(ulong id)
    {
        var grant = new LeaseGrantRequest { Keyspace = Etcd, InKeyspace = true, Lease = id, TtlMs = 600_000 };
        var attach = new TransactionRequest { Keyspace = Etcd };
        for (var i = 0; i < 1001; i++)
            attach.Success.Add(new TransactionOperation { Put = new() { Key = Bytes($"l/{i}"), Lease = id } });
        await RefusedAsync(ErrorCode.LeaseNotFound, Kv.TransactionAsync(attach));
        Assert.Equal(id, (await Leases.GrantAsync(grant)).Lease);
        await RefusedAsync(ErrorCode.FailedPrecondition, Leases.GrantAsync(grant));
        await Kv.TransactionAsync(attach);
        var described = await Leases.TimeToLiveAsync(new() { Keyspace = Etcd, Lease = id, Keys = true });
        Assert.Equal(1001, described.Keys.Count);
        Assert.Equal([id], (await Leases.ListAsync(new() { Keyspace = Etcd })).Leases);
        using var renewals = Leases.KeepAlive();
        await renewals.RequestStream.WriteAsync(new() { Keyspace = Etcd, Leases = { id, 99 } });
        await renewals.ResponseStream.MoveNext(default);
        Assert.Equal(new() { Renewed = { id }, Ended = { 99 } }, renewals.ResponseStream.Current);
        await RefusedAsync(ErrorCode.LeaseNotFound, Leases.RevokeAsync(new() { Lease = id }));
        await Leases.RevokeAsync(new() { Keyspace = Etcd, Lease = id });
        Assert.Empty((await Kv.ScanAsync(new() { Keyspace = Etcd, Start = Bytes("l/"), End = Bytes("l0") })).Kvs);
        await Leases.GrantAsync(grant);
        await Leases.RevokeAsync(new() { Keyspace = Etcd, Lease = id });
    }

    [Fact]
    public async Task Only_an_etcd_keyspace_has_leases_with_chosen_ids()
    {
        await RefusedAsync(ErrorCode.InvalidArgument, Leases.GrantAsync(new() { InKeyspace = true, TtlMs = 1000 }));
        await RefusedAsync(ErrorCode.InvalidArgument, Leases.GrantAsync(new() { Lease = 1, TtlMs = 1000 }));
    }

    private static List<KeyValue> Select(IEnumerable<KeyValue> all, ScanRequest scan)
    {
        var kept = all.Where(kv => Within(kv.ModRevision, scan.MinModRevision, scan.MaxModRevision)
            && Within(kv.CreateRevision, scan.MinCreateRevision, scan.MaxCreateRevision));
        var sorted = scan.Descending
            ? kept.OrderByDescending(Target, StringComparer.Ordinal) : kept.OrderBy(Target, StringComparer.Ordinal);
        return [.. sorted.Select(kv => scan.KeysOnly ? new KeyValue(kv) { Value = ByteString.Empty } : kv)];

        static bool Within(ulong revision, ulong min, ulong max) => revision >= min && (max == 0 || revision <= max);

        string Target(KeyValue kv) => scan.SortBy switch
        {
            SortTarget.Version => $"{kv.Version:D9}",
            SortTarget.CreateRevision => $"{kv.CreateRevision:D9}",
            SortTarget.ModRevision => $"{kv.ModRevision:D9}",
            SortTarget.Value => kv.Value.ToStringUtf8(),
            _ => kv.Key.ToStringUtf8(),
        };
    }

    private static async Task RefusedAsync<T>(ErrorCode expected, AsyncUnaryCall<T> call)
    {
        var refusal = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        Assert.Equal(expected, Error.Parser.ParseFrom(refusal.Trailers.GetValueBytes("kvstore-error-bin")).Code);
    }

    private AsyncUnaryCall<TransactionResponse> InTransaction(TransactionGet get) =>
        Kv.TransactionAsync(new() { Keyspace = Etcd, Success = { new TransactionOperation { Get = get } } });

    private async Task<ulong> PutAsync(string key, string value) =>
        (await Kv.PutAsync(new() { Keyspace = Etcd, Key = Bytes(key), Value = Bytes(value) })).Revision;
}
