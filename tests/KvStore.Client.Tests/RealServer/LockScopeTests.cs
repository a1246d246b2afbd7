using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Recipes.Jobs;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.RealServer;

public sealed class LockScopeTests(SingleNode node) : SharedNode(node)
{
    private static readonly KvLockOptions Long = new() { TimeToLive = TimeSpan.FromHours(1) };

    private readonly string _name = $"k{Guid.NewGuid():N}";

    [Fact]
    public async Task The_404_of_a_proxy_does_not_make_a_keyspace_share_its_locks()
    {
        await Root.Keyspaces.CreateAsync(_name, new() { OwnLocks = true });
        await using var client = Connect(new ProxyWithoutDescribe());
        await client.PutAsync("a", "1");
        await Assert.ThrowsAsync<KvInternalException>(() => client.Locks.TryAcquireAsync("l", Long));
    }

    [Fact]
    public async Task A_node_without_any_quorum_does_not_report_the_settings_of_a_keyspace()
    {
        await using var nodes = await SomeNodes.StartAsync(3, 3);
        var alone = nodes.Server(1).Node!;
        await Patiently.UntilAsync(() => alone.Map?.ClusterVersion >= 7, "the cluster is upgraded");
        await nodes.EndAsync(2);
        await nodes.EndAsync(3);
        await Patiently.UntilAsync(() => !alone.Map!.Groups.Any(group => alone.Leads(group.Id)),
            "the node does not lead");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });

        await Task.WhenAll(((string[])["missing", "etcd"]).Select(async keyspace =>
        {
            using var response = await http.GetAsync(new Uri($"{nodes.Endpoints[0]}/v1/keyspaces/{keyspace}/settings"));
            Assert.InRange(response.StatusCode, HttpStatusCode.ServiceUnavailable, HttpStatusCode.GatewayTimeout);
        }));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_worker_does_not_keep_the_scope_of_a_dropped_keyspace(bool ownsLocks)
    {
        await using var client = KvClient.Create([Endpoint],
            new KvClientOptions { Timeout = Patiently.Limit, DefaultKeyspace = _name });
        var scheduler = new KvScheduler(client, _name);
        foreach (var isOwn in (bool[])[ownsLocks, !ownsLocks])
        {
            await Root.Keyspaces.CreateAsync(_name, new() { OwnLocks = isOwn });
            await scheduler.ScheduleAsync($"{isOwn}", KvSchedule.Once(DateTimeOffset.UnixEpoch));
            var run = await scheduler.TryTakeAsync(Long).WaitAsync(Patiently.Limit);
            Assert.Equal(isOwn, run!.Fence.Lock.EndsWith($"@{_name}", StringComparison.Ordinal));
            await Root.Keyspaces.DropAsync(_name);
        }
    }

    [Fact]
    public async Task A_keyspace_that_does_not_exist_shares_its_locks() =>
        Assert.Equal(_name, (await Root.WithKeyspace(_name).Locks.TryAcquireAsync(_name, Long))?.Fence.Lock);

    [Fact]
    public async Task A_worker_whose_role_lacks_the_key_of_the_scope_still_takes_jobs()
    {
        await Root.Keyspaces.CreateAsync(_name, new() { OwnLocks = false });
        await using var client = Connect(new NarrowRole());
        var scheduler = new KvScheduler(client, _name);
        await scheduler.ScheduleAsync("job", KvSchedule.Once(DateTimeOffset.UtcNow.AddMinutes(-1)));
        Assert.Equal("job", (await scheduler.TryTakeAsync(Long))?.Job);
    }

    [Fact]
    public async Task A_worker_whose_role_lacks_the_key_of_the_scope_can_wait_beside_a_running_job()
    {
        await Root.Keyspaces.CreateAsync(_name, new() { OwnLocks = false });
        await using var client = Connect(new NarrowRole());
        var queue = new KvWorkQueue(client, _name);
        await queue.EnqueueAsync("job");
        Assert.NotNull(await queue.TryTakeAsync(Long));
        var jobs = new JobAvailability<KvWorkItem>(client, new QueueTable(client, _name, new()));
        Assert.True(await jobs.WaitAsync(TimeSpan.Zero, CancellationToken.None));
    }

    private KvClient Connect(Interceptor interceptor) => new([Endpoint],
        new KvClientOptions { Timeout = Patiently.Limit, DefaultKeyspace = _name, Transport = KvTransport.Unary },
        address => new InterceptedChannel(address, interceptor));

    private sealed class ProxyWithoutDescribe : Interceptor
    {
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation) => request is DescribeKeyspaceRequest
            ? throw new RpcException(new Status(StatusCode.Unimplemented, "HTTP status code: 404"))
            : continuation(request, context);
    }

    private sealed class NarrowRole : Interceptor
    {
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation) =>
            request is GetRequest get && get.Key.Span.EndsWith("lock-scope"u8)
                ? throw new RpcException(new Status(StatusCode.PermissionDenied, ""), new Metadata
                {
                    { FailureReader.ErrorTrailer, new Error { Code = ErrorCode.PermissionDenied }.ToByteArray() },
                })
                : continuation(request, context);
    }
}
