using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;
using KvStore.Server.Tests.EndToEnd;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;

namespace KvStore.Server.Tests.Etcd.Data;

/// <summary>
/// Tests the standard etcd errors that can occur without authentication. etcd clients match the status codes and
/// messages of these errors exactly.
/// </summary>
public sealed class EtcdErrorTests(EtcdNode node) : IClassFixture<EtcdNode>
{
    private const string Compacted = "mvcc: required revision has been compacted";
    private const string Future = "mvcc: required revision is a future revision";

    private readonly EtcdCaller _etcd = node.Etcd;

    [Fact]
    public async Task Key_is_not_provided()
    {
        Task[] calls = [_etcd.PutAsync(""), _etcd.RangeAsync(new()), _etcd.DeleteAsync(new()), _etcd.TxnAsync(Put("")),
            _etcd.TxnAsync(new TxnRequest { Compare = { new Compare() } })];
        foreach (var call in calls) await InvalidAsync("key is not provided", call);
    }

    [Fact]
    public async Task Key_not_found()
    {
        await InvalidAsync("key not found", _etcd.PutAsync(new PutRequest { Key = Bytes("none"), IgnoreValue = true }));
        await InvalidAsync("key not found", _etcd.TxnAsync(new RequestOp()));
    }

    [Fact]
    public Task Value_is_provided() => InvalidAsync("value is provided",
        _etcd.PutAsync(new PutRequest { Key = Bytes("a"), Value = Bytes("1"), IgnoreValue = true }));

    [Fact]
    public Task Lease_is_provided() => InvalidAsync("lease is provided",
        _etcd.PutAsync(new PutRequest { Key = Bytes("a"), Lease = 1, IgnoreLease = true }));

    [Fact]
    public Task Duplicate_key() =>
        InvalidAsync("duplicate key given in txn request", _etcd.TxnAsync(Put("a"), Put("a")));

    [Fact]
    public Task Nested_too_deep() => InvalidAsync(
        "transaction.transactions can be nested at most 48 levels deep", _etcd.TxnAsync(
            Enumerable.Range(0, 48).Aggregate(Put("a"), (op, _) => new() { RequestTxn = new() { Success = { op } } })));

    [Fact]
    public Task Invalid_sort_option() => InvalidAsync("invalid sort option",
        _etcd.RangeAsync(new() { Key = Bytes("a"), SortOrder = (RangeRequest.Types.SortOrder)7 }));

    [Fact]
    public Task Request_is_too_large() =>
        InvalidAsync("request is too large", _etcd.PutAsync("a", new string('x', 3 << 19)));

    [Fact]
    public async Task The_compaction_revision_stays_readable_and_cannot_be_compacted_again()
    {
        await _etcd.PutAsync("history/a", "1");
        var kept = await _etcd.PutAsync("history/a", "2");
        await _etcd.CompactAsync(kept);

        await FailsAsync(StatusCode.OutOfRange, Compacted, _etcd.CompactAsync(kept));
        await FailsAsync(StatusCode.OutOfRange, Future, _etcd.CompactAsync(kept + 1));
        foreach (var range in (RangeRequest[])[Key("history/a"), Folder("history")])
        {
            range.Revision = kept;
            Assert.Single((await _etcd.RangeAsync(range)).Kvs);
            foreach (var (revision, text) in ((long, string)[])[(kept - 1, Compacted), (kept + 1, Future)])
            {
                range.Revision = revision;
                await FailsAsync(StatusCode.OutOfRange, text, _etcd.RangeAsync(range));
                await FailsAsync(StatusCode.OutOfRange, text, _etcd.TxnAsync(Get(range)));
            }
        }
    }

    [Fact]
    public Task Too_large_lease_ttl() =>
        FailsAsync(StatusCode.OutOfRange, "too large lease TTL", _etcd.GrantAsync(ttl: 9_000_000_001));

    [Fact]
    public async Task Lease_not_found()
    {
        foreach (var call in (Task[])[_etcd.RevokeAsync(404), _etcd.RevokeAsync(0), _etcd.PutAsync("a", lease: 404)])
            await FailsAsync(StatusCode.NotFound, "requested lease not found", call);
    }

    [Fact]
    public async Task Lease_already_exists()
    {
        await _etcd.GrantAsync(id: 7);
        await FailsAsync(StatusCode.FailedPrecondition, "lease already exists", _etcd.GrantAsync(id: 7));
    }

    [Fact]
    public async Task Database_space_exceeded()
    {
        var lease = (await _etcd.GrantAsync()).ID;
        var puts = Enumerable.Range(0, 300).Select(i => Put($"{i}".PadRight(4000, 'k'))).ToArray();
        foreach (var put in puts) put.RequestPut.Lease = lease;

        await FailsAsync(StatusCode.ResourceExhausted, "mvcc: database space exceeded", _etcd.TxnAsync(puts));
    }

    [Fact]
    public async Task A_write_above_the_quota_exceeds_the_database_space()
    {
        await using var client = await node.Node.ConnectAsync();
        await client.Keyspaces.SetQuotaAsync("etcd", 100_000);
        var put = _etcd.PutAsync("a", new string('x', 1_000_000));

        await FailsAsync(StatusCode.ResourceExhausted, "mvcc: database space exceeded", put);
        await client.Keyspaces.SetQuotaAsync("etcd", null);
    }

    [Fact]
    public async Task Context_deadline_exceeded()
    {
        // The timeout is sent as a raw header and the gRPC client has no deadline, so the error must come from the
        // server.
        using var http = new HttpClient { DefaultRequestHeaders = { { "grpc-timeout", "1n" } } };
        using var channel = GrpcChannel.ForAddress(node.Node.Endpoint, new GrpcChannelOptions { HttpClient = http });

        await FailsAsync(StatusCode.DeadlineExceeded, "context deadline exceeded",
            new KV.KVClient(channel).RangeAsync(Key("a")).ResponseAsync);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Request_timed_out()
    {
        var (home, disk) = (new SingleNode(), new StalledDisk());
        await using (await SingleNode.StartAsync(home.Options with
        {
            ElectionTimeoutMinMilliseconds = 1000, ElectionTimeoutMaxMilliseconds = 1100,
        }, disk))
        {
            using var channel = EtcdNode.Dial(home.Endpoint);
            disk.Stall();
            var error = await Assert.ThrowsAsync<RpcException>(
                () => new KV.KVClient(channel).PutAsync(new PutRequest { Key = Bytes("a") }).ResponseAsync);
            disk.GoOn();
            // On a slow machine, the stalled disk may make the leader step down before the write arrives. The write is
            // then refused with a known outcome, so etcd's timeout message is expected only if the outcome is unknown.
            var isUnknown = Requests.Errors.Of(error)!.OutcomeUnknown;
            Assert.Equal(StatusCode.Unavailable, error.StatusCode);
            if (isUnknown) Assert.Equal("etcdserver: request timed out", error.Status.Detail);
        }
        await home.DisposeAsync();
    }

    [Fact]
    public async Task A_new_store_has_revision_one_and_a_watch_reports_that_the_server_stopped()
    {
        var fresh = new EtcdNode();
        await fresh.InitializeAsync();
        Assert.Equal(1, (await fresh.Etcd.RangeAsync(Key("a"))).Header.Revision);
        using var watch = fresh.Etcd.Watch();
        await watch.CreateAsync(EtcdWatchCall.Of(Key("a"), start: 1));
        await watch.HalfCloseAsync();

        await fresh.Node.StopAsync();

        await FailsAsync(StatusCode.Unavailable, "server stopped", watch.NextAsync());
        await fresh.DisposeAsync();
    }

    [Fact]
    public async Task Without_a_leader_only_a_watch_that_asks_for_one_gets_the_error_that_closes_it()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 2);
        using var channel = EtcdNode.Dial(nodes.Endpoints[0]);
        var etcd = new EtcdCaller(channel.CreateCallInvoker());
        await nodes.EndAsync(2);
        await Patiently.UntilAsync(
            async () => (await etcd.Maintenance.StatusAsync(new StatusRequest())).Leader == 0, "there is no leader");
        using var demanding = etcd.Watch(new Metadata { { "hasleader", "true" } });
        using var resuming = etcd.Watch();

        await Task.WhenAll(
            FailsAsync(StatusCode.Unavailable, "no leader", etcd.RangeAsync(Key("a"))),
            FailsAsync(StatusCode.Unavailable, "no leader", etcd.PutAsync("a")),
            FailsAsync(StatusCode.Unavailable, "no leader", demanding.CreateAsync(EtcdWatchCall.Of(Key("a")))),
            FailsAsync(StatusCode.Unavailable, "leader changed", resuming.CreateAsync(EtcdWatchCall.Of(Key("a")))));
        Assert.Empty((await etcd.RangeAsync(new() { Key = Bytes("a"), Serializable = true })).Kvs);
    }

    private static Task InvalidAsync(string text, Task call) => FailsAsync(StatusCode.InvalidArgument, text, call);
}
