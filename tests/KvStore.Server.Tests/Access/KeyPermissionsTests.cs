using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Keys;
using static KvStore.Server.Tests.Access.UserCluster;

namespace KvStore.Server.Tests.Access;

/// <summary>A user can access only the keys that the user's roles permit, through any operation.</summary>
public sealed class KeyPermissionsTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_right_counts_as_soon_as_it_is_given(KvTransport transport)
    {
        var name = transport.ToString();
        var app = cluster.Connect(await cluster.AddAsync(name), options => options.Transport = transport);
        await Assert.ThrowsAsync<KvPermissionDeniedException>(async () => await app.GetAsync($"{name}/a"));
        await cluster.Root.Roles.GrantAsync(name, On($"{name}/"));
        Assert.Null(await app.GetAsync($"{name}/a"));
        await app.PutAsync($"{name}/a", "1");
        Assert.Equal(1, await app.CountAsync(KvRange.Prefix($"{name}/")));
        var refused = await Assert.ThrowsAsync<KvPermissionDeniedException>(async () => await app.PutAsync(name, "1"));
        Assert.Equal($"put '{name}': user {name} may not write this key", refused.Message);
        Assert.Equal(KvOutcome.NotApplied, refused.Outcome);
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => app.CountAsync(KvRange.All));
    }

    [Fact]
    public async Task Of_a_batch_only_what_is_refused_fails()
    {
        var app = await cluster.AddAsync("batch", On("batch/a"));
        var (route, at) = await PlaceOfAsync("batch/");
        var batch = new Batch { Route = route };
        foreach (var key in (string[])["batch/a1", "batch/b", "batch/a2"])
            batch.Operations.Add(new Operation { Id = (ulong)batch.Operations.Count, Put = new() { Key = B(key) } });
        using var session = new Kv.KvClient(cluster.Dial(app, at)).Session();
        await session.RequestStream.WriteAsync(new SessionRequest { Batches = { batch } });
        await session.RequestStream.CompleteAsync();
        var results = (await session.ResponseStream.ReadAllAsync().ToListAsync()).SelectMany(each => each.Results);
        Assert.Equal([null, ErrorCode.PermissionDenied, null],
            results.OrderBy(each => each.Id).Select(each => each.Error?.Code));
        Assert.Equal(2, await cluster.Root.CountAsync(KvRange.Prefix("batch/")));
    }

    [Fact]
    public async Task Every_part_of_a_transaction_counts_whether_it_is_carried_out_or_not()
    {
        var app = cluster.Dial(await cluster.AddAsync("txn", On("t/r", KvAccess.Read), On("t/w", KvAccess.Write)));
        var (read, written) = (B("t/r"), B("t/w"));
        (TransactionOperation Part, bool Allowed)[] parts =
        [
            (new() { Get = new() { Key = read, End = B("t/s") } }, true),
            (new() { Get = new() { Key = read, End = B("t/t"), CountOnly = true } }, false),
            (new() { Get = new() { Key = read, End = B("") } }, false),
            (new() { Put = new() { Key = written } }, true),
            (new() { Put = new() { Key = read } }, false),
            (new() { Put = new() { Key = written, ReturnPrevious = true } }, false),
            (new() { Put = new() { Key = written, KeepValue = true } }, false),
            (new() { Put = new() { Key = written, KeepLease = true } }, false),
            (new() { Delete = new() { Key = written } }, true),
            (new() { Delete = new() { Key = written, ReturnPrevious = true } }, false),
            (new() { Delete = new() { Key = written, End = B("t/x") } }, false),
            (new() { Transaction = new() { Compares = { new Compare { Key = read, Exists = true } } } }, true),
            (new() { Transaction = new() { Compares = { new Compare { Key = written, Exists = true } } } }, false),
        ];
        foreach (var (part, allowed) in parts)
        {
            var nested = new TransactionOperation { Transaction = new() { Success = { part } } };
            await ExpectAsync(allowed, app, "Kv/Transaction", new TransactionRequest { Failure = { nested } });
        }
        await ExpectAsync(false, app, "Kv/CompareAndSwap", new CompareAndSwapRequest { Key = written });
        await ExpectAsync(false, app, "Kv/Increment", new IncrementRequest { Key = written });
    }

    [Fact]
    public async Task A_turn_requires_permission_to_write_its_key_and_to_read_the_pending_keys()
    {
        var app = cluster.Dial(await cluster.AddAsync("turns", On("turns/"), On("seen/", KvAccess.Read)));
        await ExpectAsync(true, app, "Kv/TakeTurn",
            new TakeTurnRequest { Key = B("turns/1"), PendingKeys = { B("seen/1") } });
        await ExpectAsync(false, app, "Kv/TakeTurn", new TakeTurnRequest { Key = B("seen/1") });
        await ExpectAsync(false, app, "Kv/TakeTurn",
            new TakeTurnRequest { Key = B("turns/1"), PendingKeys = { B("hidden/1") } });
    }

    [Fact]
    public async Task The_one_forbidden_key_of_a_transaction_or_reservation_is_named()
    {
        var app = cluster.Dial(await cluster.AddAsync("across", On("across/"), On("zone/", KvAccess.Read)));
        var (allowed, forbidden) = (B("across/1"), B("zone/1"));
        var transaction = new TransactionRequest
        {
            AcrossRanges = true,
            Success =
            {
                new TransactionOperation { Put = new() { Key = allowed } },
                new TransactionOperation { Put = new() { Key = forbidden } },
            },
        };
        var reservation = new ReserveKeysRequest
        {
            Intervals = { new KeyInterval { Key = allowed }, new KeyInterval { Key = forbidden } },
        };
        AnyCall[] answers =
        [
            await AnyCall.MakeAsync(app, "Kv/Transaction", transaction),
            await AnyCall.MakeAsync(app, "Kv/ReserveKeys", reservation),
        ];

        Assert.All(answers, answer => Assert.Equal(ErrorCode.PermissionDenied, answer.Code));
        Assert.All(answers, answer => Assert.Contains("write the key 'zone/1'", answer.Text, StringComparison.Ordinal));
        Assert.Null(await cluster.Root.GetAsync("across/1"));
    }

    [Fact]
    public async Task What_is_checked_is_what_would_be_carried_out()
    {
        var (route, at) = await PlaceOfAsync("one/k");
        var app = cluster.Dial(
            await cluster.AddAsync("one", new KvPermission(KvAccess.Read, KvRange.Single("one/k")),
                new KvPermission(KvAccess.Read, KvRange.All, "system")), at);
        var watch = new WatchRequest { Create = new() { WatchId = 1, Key = B("one/k"), Route = route } };
        await ExpectAsync(true, app, "Watch/Watch", watch);
        (watch.Create.Key, watch.Create.Start) = (B(""), B("one/k"));
        await ExpectAsync(false, app, "Watch/Watch", watch);
        var scan = new ScanRequest { Start = B("one/k"), End = B("one/k\0") };
        await ExpectAsync(true, app, "Kv/Scan", scan);
        scan.Resume = new ScanPosition(0, 0, B("one/a").Memory).Encode();
        await ExpectAsync(false, app, "Kv/Scan", scan);
        var get = new GetRequest { Keyspace = "system", Key = B("one/a") };
        await ExpectAsync(true, app, "Kv/Get", get);
        get.Route = route;
        await ExpectAsync(false, app, "Kv/Get", get);
    }

    [Fact]
    public async Task The_kept_results_of_a_client_session_are_its_users()
    {
        var owner = new Kv.KvClient(cluster.Dial(await cluster.AddAsync("opener", On("kept/a"))));
        var (route, at) = await PlaceOfAsync("kept/");
        var other = cluster.Dial(await cluster.AddAsync("neighbour", On("kept/b")), at);
        var opened = await owner.OpenSessionAsync(new OpenSessionRequest { Key = B("kept/a") });
        var id = new WriteId { SessionGroup = opened.SessionGroup, SessionIndex = opened.SessionIndex, Sequence = 1 };
        var own = new IncrementRequest { Key = B("kept/a"), Delta = 7, WriteId = id };
        Assert.Equal((7, 7), ((await owner.IncrementAsync(own)).Value, (await owner.IncrementAsync(own)).Value));
        var batch = new Batch
        {
            Route = route, SessionGroup = id.SessionGroup, SessionIndex = id.SessionIndex,
            Operations = { new Operation { Sequence = 1, Increment = new() { Key = B("kept/b") } } },
        };
        Assert.Equal(ErrorCode.SessionExpired,
            (await AnyCall.MakeAsync(other, "Kv/Increment", new IncrementRequest(own) { Key = B("kept/b") })).Code);
        Assert.Equal(ErrorCode.SessionExpired,
            (await AnyCall.MakeAsync(other, "Kv/Session", new SessionRequest { Batches = { batch } })).Code);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_lease_is_its_granters_at_every_node_and_shows_readable_keys_alone(int grantedAt)
    {
        var app = await cluster.AddAsync($"holder{grantedAt}", On("held/"));
        var other = cluster.Dial(await cluster.AddAsync($"other{grantedAt}", On("held/")), 1 - grantedAt);
        var lease = (await new Lease.LeaseClient(cluster.Dial(app, grantedAt))
            .GrantAsync(new LeaseGrantRequest { TtlMs = 600_000, NearKey = B("held/") })).Lease;
        foreach (var key in (string[])["held/a", "a", "z"])
            await cluster.Root.PutAsync(key, "1", new KvWriteOptions { Lease = new KvLeaseId(lease) });
        var own = cluster.Dial(app, 1 - grantedAt);
        var status = await new Lease.LeaseClient(own).TimeToLiveAsync(new() { Lease = lease, Keys = true });
        Assert.Equal([B("held/a")], status.Keys.Select(key => key.Key));
        foreach (var caller in (CallInvoker[])[other, own])
        {
            var listed = await new Lease.LeaseClient(caller).ListAsync(
                new() { Group = new StateMachine.Leases.LeaseId(lease).Owner.Value });
            Assert.Equal(caller == own ? [lease] : [], listed.Leases.ToArray());
            await ExpectAsync(caller == own, caller, "Lease/KeepAlive",
                new LeaseKeepAliveRequest { Leases = { lease } });
            await ExpectAsync(caller == own, caller, "Lease/Revoke", new LeaseRevokeRequest { Lease = lease });
        }
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_lock_and_its_fence_need_the_right_on_the_lock(KvTransport transport)
    {
        var name = $"locker{transport}";
        var app = cluster.Connect(
            await cluster.AddAsync(name, On("fenced/"), KvPermission.OnLocks(KvAccess.Write, $"{name}/")),
            options => options.Transport = transport);
        await using var held = await app.Locks.AcquireAsync($"{name}/job");
        await app.PutAsync("fenced/a", "1", new KvWriteOptions { Fence = held.Fence });
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => app.Locks.AcquireAsync("job"));
        await Assert.ThrowsAsync<KvPermissionDeniedException>(
            async () => await app.PutAsync("fenced/a", "2", new KvWriteOptions { Fence = new KvFence("job", 1) }));
    }

    [Fact]
    public async Task A_withdrawn_right_ends_its_watch_and_a_deleted_user_all_that_runs()
    {
        var (route, at) = await PlaceOfAsync("run/");
        var app = cluster.Dial(
            await cluster.AddAsync("run", On("run/a"), On("run/b"), KvPermission.OnLocks(KvAccess.Read, "run")), at);
        using var watches = new Watch.WatchClient(app).Watch();
        foreach (var (id, key) in ((ulong, string)[])[(1, "run/a"), (2, "run/b")])
        {
            await watches.RequestStream.WriteAsync(new() { Create = new() { WatchId = id, Key = B(key) } });
            Assert.NotNull((await NextAsync()).Created);
        }
        using var session = new Kv.KvClient(app).Session();
        var get = new Operation { Get = new() { Key = B("run/b") } };
        await session.RequestStream.WriteAsync(
            new() { Batches = { new Batch { Route = route, Operations = { get } } } });
        using var leaders = new Election.ElectionClient(app).Observe(new LeaderRequest { Name = "run" });
        Assert.True(await session.ResponseStream.MoveNext() && await leaders.ResponseStream.MoveNext());

        await cluster.Root.Roles.RevokeAsync("run", On("run/a", KvAccess.Read));
        Assert.True(await NextAsync() is { WatchId: 1, Ended.Error.Code: ErrorCode.PermissionDenied });
        await cluster.Root.PutAsync("run/a", "1");
        await cluster.Root.PutAsync("run/b", "1");
        Assert.True(await NextAsync() is { WatchId: 2, Events: not null });

        await cluster.Root.Users.DeleteAsync("run");
        await EndedAsync(session.ResponseStream);
        await EndedAsync(leaders.ResponseStream);

        async Task<WatchUpdate> NextAsync() => await watches.ResponseStream.ReadAllAsync()
            .SelectMany(response => response.Updates).FirstAsync(update => update.Bookmark is null).AsTask()
            .WaitAsync(Patiently.Limit);

        static async Task EndedAsync<T>(IAsyncStreamReader<T> stream) where T : class =>
            Assert.Equal(StatusCode.Unauthenticated,
                (await Assert.ThrowsAsync<RpcException>(() => stream.MoveNext().WaitAsync(Patiently.Limit)))
                .StatusCode);
    }

    private static ByteString B(string text) => ByteString.CopyFromUtf8(text);

    private static async Task ExpectAsync(bool allowed, CallInvoker node, string path, IMessage request)
    {
        var answer = await AnyCall.MakeAsync(node, path, request);
        Assert.True(allowed ? answer is { Status: StatusCode.OK, Code: 0 } : answer.Code == ErrorCode.PermissionDenied,
            $"{request}: {answer.Code} {answer.Text}");
    }

    /// <summary>
    /// Returns the route of the key's range, and the zero-based index of the node that holds the range.
    /// </summary>
    private async Task<(Route Route, int Node)> PlaceOfAsync(string key)
    {
        var node = cluster.Dial(cluster.Homes[0].Options.TlsCertificateFile);
        var place = (await new Kv.KvClient(node).GetAsync(new GetRequest { Key = B(key) })).Header;
        var map = await new Cluster.ClusterClient(node).GetMapAsync(new GetMapRequest());
        var group = map.Ranges.Single(range => range.RangeId == place.RangeId).Group;
        return (new Route { RangeId = place.RangeId, Epoch = place.Epoch },
            (int)map.Groups.Single(each => each.GroupId == group).Replicas.Single().NodeId - 1);
    }
}
