using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Node.Memory;
using KvStore.Protocol.V1;
using KvStore.Server.Memory;
using KvStore.Server.Tests.Etcd.Data;
using Etcd3 = KvStore.Etcd.V3;

namespace KvStore.Server.Tests.Memory;

/// <summary>
/// Two real nodes with one replica per group. While the test holds the only permits, each kind of large read must wait,
/// and small reads must not.
/// </summary>
public sealed class LargeReadTests : IAsyncLifetime
{
    private const int Keys = 1000, ValueBytes = 10_000;
    private static readonly ByteString Start = EtcdCaller.Bytes("a/"), End = EtcdCaller.Bytes("a0");
    private static readonly ScanRequest Scan = new() { Keyspace = "etcd", Start = Start, End = End };

    private readonly List<GrpcChannel> _channels = [];
    private SomeNodes _nodes = null!;
    private KvClient _client = null!;

    public async Task InitializeAsync()
    {
        _nodes = await SomeNodes.StartAsync(2, replicas: 1, EtcdNode.WithLongTimeouts);
        _client = await SingleNode.ConnectAsync(_nodes.Endpoints);
        await _client.Keyspace("etcd").GetAsync("a");
        _channels.AddRange(_nodes.Endpoints.Select(EtcdNode.Dial));
        // On this clock, permits never expire.
        foreach (var server in _nodes.Servers) server.Budget!.Reads = new(cores: 1, new ManualTimeProvider());
    }

    public async Task DisposeAsync()
    {
        _channels.ForEach(channel => channel.Dispose());
        await _client.DisposeAsync();
        await _nodes.DisposeAsync();
    }

    [Fact]
    public async Task Large_reads_wait_for_a_permit_while_small_ones_pass()
    {
        var (holder, route) = FindRange();
        var (direct, forwarding) = (_channels[holder - 1], _channels[2 - holder]);
        var (reads, relayed) = (ReadsOf(holder), ReadsOf(3 - holder));
        var backup = new Protocol.V1.Backup.BackupClient(direct);
        var after = await HoldAsync(begin: true);
        await LoadAsync(_client.Keyspace("etcd"));
        var changes = new ReadChangesRequest { Route = route, After = after, Through = await HoldAsync(begin: false) };
        var list = new Etcd3.RangeRequest { Key = Start, RangeEnd = End };
        var batch = new Batch { Route = route, Operations = { new Operation { Id = 1, Scan = Scan } } };
        var watch = new WatchCreate { WatchId = 1, Route = route, FromRevision = after + 1 };
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = new Uri(_nodes.Endpoints[holder - 1]),
        };

        await WaitsAsync(reads.Pages, direct, "kvstore.v1.Kv/Scan", Scan);
        await WaitsAsync(reads.Pages, direct, "kvstore.v1.Kv/Scan", new ScanRequest(Scan) { MinModRevision = 1 });
        await WaitsAsync(reads.Pages, direct, "kvstore.v1.Kv/Session", new SessionRequest { Batches = { batch } });
        await WaitsAsync(reads.Pages, direct, "kvstore.v1.Backup/ReadChanges", changes);
        await WaitsAsync(reads.Messages, direct, "kvstore.v1.Backup/ReadRange", new ReadRangeRequest { Route = route });
        await WaitsAsync(relayed.Messages, forwarding, "kvstore.v1.Kv/Scan", Scan);
        await WaitsAsync(relayed.Messages, forwarding, "etcdserverpb.KV/Range", list);
        await WaitsAsync(reads.Lists, direct, "etcdserverpb.KV/Range", list);
        await ExpectWaitAsync(reads.Pages, "an HTTP list", async () =>
            (await http.GetByteArrayAsync(new Uri("/v1/keyspaces/etcd/keys?prefix=a", UriKind.Relative))).Length);
        await ExpectWaitAsync(reads.Lists, "a list of the gateway", async () =>
        {
            using var body = new StringContent($$"""{"key":"{{Start.ToBase64()}}","range_end":"{{End.ToBase64()}}"}""");
            using var response = await http.PostAsync(new Uri("/v3/kv/range", UriKind.Relative), body);
            return (await response.Content.ReadAsByteArrayAsync()).Length;
        });
        await WaitsAsync(reads.Messages, direct, "kvstore.v1.Watch/Watch", new WatchRequest { Create = watch });

        async Task<ulong> HoldAsync(bool begin) => (await backup.HoldHistoryAsync(
            new() { Route = route, Name = "test", Log = 1, Run = 1, Begin = begin }, EtcdCaller.Patient)).Revision;

        Task WaitsAsync(ReadLimiter limiter, GrpcChannel channel, string path, IMessage request) =>
            ExpectWaitAsync(limiter, path, () => ReadAsync(channel, path, request));
    }

    [Fact]
    public async Task A_large_page_of_an_index_waits_for_a_permit()
    {
        await _client.Indexes.CreateAsync(new("a/", "name", new KvIndexField("/name")));
        await LoadAsync(_client);
        var query = new QueryIndexRequest { Index = new() { Prefix = Start, Name = "name" }, Limit = Keys };

        await ExpectWaitAsync(ReadsOf(1).Queries, "an index query",
            () => ReadAsync(_channels[0], "kvstore.v1.Indexes/Query", query));
    }

    [Fact]
    public async Task Waiting_lists_hold_no_memory()
    {
        const int Lists = 5;
        await LoadAsync(_client.Keyspace("etcd"));
        var (holder, _) = FindRange();
        var permit = ReadsOf(holder).Lists.TryAcquire()!;

        var lists = Task.WhenAll(Enumerable.Range(0, Lists).Select(_ => ReadAsync(_channels[holder - 1],
            "etcdserverpb.KV/Range", new Etcd3.RangeRequest { Key = Start, RangeEnd = End })));
        await Patiently.UntilAsync(() => ReadsOf(holder).Lists.Waiting == Lists || lists.IsCompleted, "all lists wait");

        Assert.False(lists.IsCompleted);
        Assert.Equal(0, _nodes.Server((ulong)holder).Node!.Memory.Clients.BytesOf(ClientMemoryKind.LargeResponses));
        permit.Dispose();
        Assert.All(await lists, bytes => Assert.True(bytes > Keys * ValueBytes));
    }

    [Fact]
    public async Task A_waiting_scan_of_a_session_fails_at_its_timeout()
    {
        await LoadAsync(_client.Keyspace("etcd"));
        var (holder, route) = FindRange();
        using var permit = ReadsOf(holder).Pages.TryAcquire();
        using var session = new Kv.KvClient(_channels[holder - 1]).Session(EtcdCaller.Patient);
        var batch = new Batch { Route = route, TimeoutMs = 1, Operations = { new Operation { Id = 1, Scan = Scan } } };

        await session.RequestStream.WriteAsync(new() { Batches = { batch } });

        Assert.True(await session.ResponseStream.MoveNext(CancellationToken.None));
        Assert.Equal(ErrorCode.DeadlineExceeded, session.ResponseStream.Current.Results.Single().Error.Code);
    }

    [Fact]
    public async Task A_backup_that_waits_for_other_searches_keeps_its_stream_alive()
    {
        const int ManyKeys = 20_001;
        await _client.Keyspace("etcd")
            .LoadAsync([.. Enumerable.Range(0, ManyKeys).Select(i => new KvLoadEntry($"a/{i:D5}", "1"))]);
        var (holder, route) = FindRange();
        var permit = ReadsOf(holder).Searches.TryAcquire()!;
        using var call = new Protocol.V1.Backup.BackupClient(_channels[holder - 1])
            .ReadRange(new() { Route = route, ByRevision = true }, EtcdCaller.Patient);

        for (var i = 0; i < 2; i++) Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None));

        Assert.Equal(1, ReadsOf(holder).Searches.Waiting);
        permit.Dispose();
        Assert.Equal(ManyKeys, (await call.ResponseStream.ReadAllAsync().ToListAsync()).Sum(piece => piece.Kvs.Count));
    }

    private static Task LoadAsync(IKvOperations keyspace) => keyspace.LoadAsync([.. Enumerable.Range(0, Keys)
        .Select(i => new KvLoadEntry($"a/{i:D4}", """{"name":"a"}""".PadRight(ValueBytes)))]);

    /// <summary>Calls a method of any type, and returns the size of its first large response.</summary>
    private static async Task<int> ReadAsync(GrpcChannel channel, string path, IMessage request)
    {
        var bytes = Marshallers.Create<byte[]>(each => each, each => each);
        var names = path.Split('/');
        using var call = channel.CreateCallInvoker().AsyncDuplexStreamingCall(
            new Method<byte[], byte[]>(MethodType.DuplexStreaming, names[0], names[1], bytes, bytes), null,
            EtcdCaller.Patient);
        await call.RequestStream.WriteAsync(request.ToByteArray());
        if (request is not WatchRequest) await call.RequestStream.CompleteAsync();
        while (await call.ResponseStream.MoveNext(CancellationToken.None))
            if (call.ResponseStream.Current.Length > LargeReads.SmallBytesMax) break;
        return call.ResponseStream.Current?.Length ?? 0;
    }

    private (int Holder, Route Route) FindRange()
    {
        var node = _nodes.Server(1).Node!;
        var range = node.Map!.Ranges.Single(each => each.IsEtcd);
        return (node.RunsReplica(range.Group) ? 1 : 2, new Route { RangeId = range.Id.Value, Epoch = range.Epoch });
    }

    private LargeReads ReadsOf(int node) => _nodes.Server((ulong)node).Budget!.Reads;

    private async Task ExpectWaitAsync(ReadLimiter limiter, string what, Func<Task<int>> read)
    {
        // This also waits until the previous read has returned its permit.
        List<ReadLimiter.Permit> permits =
            [await limiter.AcquireAsync(1, CancellationToken.None).AsTask().WaitAsync(Patiently.Limit)];
        while (limiter.TryAcquire() is { } further) permits.Add(further);
        var waitingBefore = limiter.Waiting;
        var reading = read();
        await Patiently.UntilAsync(() => limiter.Waiting > waitingBefore || reading.IsCompleted, $"{what} waits");
        foreach (var channel in _channels)
            await new Kv.KvClient(channel).ScanAsync(new ScanRequest(Scan) { Limit = 2 }, EtcdCaller.Patient);

        Assert.False(reading.IsCompleted, $"{what} did not wait: {reading.Exception}");
        permits.ForEach(permit => permit.Dispose());
        Assert.True(await reading > LargeReads.SmallBytesMax, what);
    }
}
