using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>The gRPC calls that take snapshots and read at their revisions.</summary>
public sealed class SnapshotCallTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);

    private Kv.KvClient Kv => new(_channel);

    public void Dispose() => _channel.Dispose();

    [Fact]
    public async Task A_snapshot_has_the_ranges_of_its_intervals_in_each_keyspace()
    {
        var (low, high) = (await PutAsync("a/1", "1"), await PutAsync("u/1", "1"));
        var snapshot = await Kv.SnapshotAsync(new SnapshotRequest
        {
            Intervals = { new KeyInterval { Key = B("u/1") }, new KeyInterval { Key = B("a"), End = B("g") } },
            FurtherKeyspaces = { "etcd", "default" },
        });
        Assert.Equal([("default", "", low), ("default", "t", high), ("etcd", "", 1)],
            snapshot.Ranges.Select(taken => (taken.Range.Keyspace, taken.Range.Start.ToStringUtf8(), taken.Revision)));
    }

    [Fact]
    public async Task All_pages_of_a_scan_read_its_revision()
    {
        await PutAsync("h/1", "old");
        var request = new ScanRequest { Start = B("h/"), End = B("h0"), Limit = 1 };
        request.Revision = await PutAsync("h/2", "old");
        foreach (var key in (string[])["h/1", "h/2", "h/3"]) await PutAsync(key, "new");
        var read = new List<string>();
        do
        {
            var page = await Kv.ScanAsync(request);
            Assert.Equal(request.Revision, page.Header.Revision);
            read.AddRange(page.Kvs.Select(kv => kv.Value.ToStringUtf8()));
            request.Resume = page.Next;
        }
        while (!request.Resume.IsEmpty);
        Assert.Equal(["old", "old"], read);
    }

    [Fact]
    public async Task Bad_requests_are_refused_with_the_cause()
    {
        await RefusedAsync(Kv.ScanAsync(new ScanRequest { Start = B("a"), End = B("h"), Revision = 1 }),
            StatusCode.InvalidArgument, "revision: the interval extends beyond range");
        await RefusedAsync(Kv.ScanAsync(new ScanRequest { Start = B("a"), End = B("b"), Revision = 1 << 30 }),
            StatusCode.OutOfRange, $"{1 << 30}");
        await RefusedAsync(Kv.SnapshotAsync(new SnapshotRequest { FurtherKeyspaces = { "none" } }),
            StatusCode.NotFound, "'none' does not exist");
        await RefusedAsync(Snapshot(new KeyInterval()), StatusCode.InvalidArgument, "intervals[0].key: must not be");
        await RefusedAsync(Snapshot(new KeyInterval { Key = B("b"), End = B("a") }), StatusCode.InvalidArgument,
            "intervals[0].end: must not sort before key");
        await RefusedAsync(Snapshot([.. Enumerable.Repeat(new KeyInterval { Key = B("a") }, 1001)]),
            StatusCode.InvalidArgument, "the limit is 1000");
        await RefusedAsync(Kv.HoldSnapshotAsync(new HoldSnapshotRequest { TimeToLiveMs = 3_600_001 }),
            StatusCode.InvalidArgument, "time_to_live_ms: the limit is 3600000");

        AsyncUnaryCall<SnapshotResponse> Snapshot(params KeyInterval[] intervals) =>
            Kv.SnapshotAsync(new SnapshotRequest { Intervals = { intervals } });
    }

    [Fact]
    public async Task Clients_that_use_up_their_holds_do_not_prevent_a_backup()
    {
        await Task.WhenAll(Enumerable.Range(0, 256).Select(id => Kv.HoldSnapshotAsync(Hold(id)).ResponseAsync));
        await RefusedAsync(Kv.HoldSnapshotAsync(Hold(256)), StatusCode.ResourceExhausted, "256 exports or backups");
        await new Protocol.V1.Backup.BackupClient(_channel).HoldSnapshotAsync(Hold(256));

        static HoldSnapshotRequest Hold(int id) => new()
        {
            Snapshot = new SnapshotRequest { Keyspace = "system" }, Id = (ulong)id, TimeToLiveMs = 3_600_000,
        };
    }

    [Fact]
    public async Task Reads_on_the_session_stream_report_their_revision()
    {
        await PutAsync("o/1", "1");
        var header = (await Kv.PutAsync(new PutRequest { Key = B("o/2") })).Header;
        var route = new Route { RangeId = header.RangeId, Epoch = header.Epoch };
        Operation[] plain =
            [new() { Id = 1, Get = new() { Key = B("o/1") } }, new() { Id = 2, Get = new() { Key = B("o/3") } }];
        Operation[] mixed =
        [
            new() { Id = 3, Get = new() { Key = B("o/3"), Consistency = Consistency.Quorum } },
            new() { Id = 4, Scan = new() { Start = B("o/"), End = B("o0") } },
        ];
        using var session = Kv.Session();
        await session.RequestStream.WriteAsync(new SessionRequest
        {
            Batches =
            {
                new Batch { Route = route, Operations = { plain } },
                new Batch { Route = route, Operations = { mixed } },
            },
        });
        await session.RequestStream.CompleteAsync();
        var results = (await session.ResponseStream.ReadAllAsync().ToListAsync()).SelectMany(each => each.Results);
        Assert.Equal(Enumerable.Repeat(header.Revision, 4),
            results.Select(result => (result.Get?.Header ?? result.Scan?.Header)?.Revision ?? 0));
    }

    private static ByteString B(string text) => ByteString.CopyFromUtf8(text);

    private static async Task RefusedAsync<T>(AsyncUnaryCall<T> call, StatusCode code, string cause)
    {
        var error = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        Assert.Contains(cause, error.Status.Detail, StringComparison.Ordinal);
        Assert.Equal(code, error.StatusCode);
    }

    private async Task<ulong> PutAsync(string key, string value) =>
        (await Kv.PutAsync(new PutRequest { Key = B(key), Value = B(value) })).Revision;
}
