using System.Net;
using System.Text;
using Google.Protobuf;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Access;
using KvStore.Server.Api;
using KvStore.Server.Methods;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Server.Tests.Access;

/// <summary>Every method that a node serves, called by every kind of caller.</summary>
public sealed class MatrixTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    private const string Secret = "secret", Health = "grpc.health.v1.Health";
    private static readonly ByteString Key = ByteString.CopyFromUtf8($"{Secret}/key");

    private static readonly string[] ForAllUsers =
    [
        "Cluster/GetMap", "Cluster/Probe", "Users/WhoAmI", "grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
        "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", "Indexes/List", "Keyspaces/Describe",
    ];

    private static readonly string[] ForUsersWithKeys =
        ["Kv/OpenSession", "Kv/DescribeHistory", "Lease/Grant", "Lease/List", "Lease/TimeToLive", "Lock/List"];

    private IEnumerable<RouteEndpoint> Endpoints =>
        cluster.Servers[0].WebServices!.GetRequiredService<EndpointDataSource>().Endpoints.OfType<RouteEndpoint>();

    private IEnumerable<IMethod> AllMethods =>
        Endpoints.Select(each => each.Metadata.GetMetadata<GrpcMethodMetadata>()?.Method).OfType<IMethod>();

    /// <summary>
    /// The methods of the native API. Most etcd methods delegate to a native method, and so need no access rule of
    /// their own.
    /// </summary>
    private List<IMethod> Methods => [.. AllMethods.Where(method => method.ServiceName != Health && !IsEtcd(method))];

    private static bool IsEtcd(IMethod method) =>
        method.ServiceName.Split('.')[0] is "etcdserverpb" or "v3lockpb" or "v3electionpb";

    [Fact]
    public async Task The_etcd_api_answers_a_caller_without_a_user_only_what_precedes_a_sign_in()
    {
        var (node, answered) = (cluster.Dial(null), new List<string>());
        // The same request works for all etcd methods, because every request type that needs a key or a name has it in
        // field 1.
        var request = new KvStore.Etcd.V3.PutRequest { Key = Key };
        foreach (var method in AllMethods.Where(IsEtcd))
            if ((await AnyCall.MakeAsync(node, method.FullName[1..], request)).Status == StatusCode.OK)
                answered.Add(method.Name);
        Assert.Equal(["AuthStatus", "MemberList"], answered.Order());
    }

    [Fact]
    public void Every_method_has_a_rule()
    {
        Assert.Contains(Methods, method => method.Name == "Session");
        Assert.All(Methods, method => Assert.NotEqual(Scope.Denied, MethodTable.Find(method.FullName)!.Access.Scope));
        Assert.Throws<InvalidOperationException>(() =>
            new ServiceMethods<object>(ApiKind.Native, NativeMethodTable.Watch.Describe, []));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_certificate_that_is_not_accepted_gets_no_answer()
    {
        using var stranger = new TestAuthority();
        var (authority, calls) = (cluster.Authority, await CallsAsync());
        const string root = "kvstore://test/client/root";
        foreach (var certificate in (string[])[stranger.MakeClient("root"), authority.Make("ended", root, ends: 1),
            authority.Make("elsewhere", "kvstore://other/client/root")])
        {
            var node = cluster.Dial(certificate);
            foreach (var (path, request) in calls.DistinctBy(call => call.Path))
            {
                var answer = await AnyCall.MakeAsync(node, path, request);
                Assert.True(answer is { Status: not StatusCode.OK, Bytes: [] }, $"{certificate} {path}: {answer}");
            }
        }
    }

    [Fact]
    public async Task Who_is_no_user_is_told_that_alone()
    {
        await ExpectAsync(null, _ => ErrorCode.Unauthenticated);
        await ExpectAsync(cluster.Authority.MakeClient("stranger"), _ => ErrorCode.Unauthenticated);
        await ExpectAsync(null, _ => ErrorCode.TokenExpired, new Metadata { { "authorization", "Bearer none" } });
    }

    [Fact]
    public async Task A_user_without_any_right_sees_the_map_alone() =>
        await ExpectAsync(await cluster.AddAsync("idle"),
            path => ForAllUsers.Contains(path) ? default : ErrorCode.PermissionDenied);

    [Theory]
    [InlineData("app", false)]
    [InlineData("1", true)]
    public async Task A_user_of_other_keys_is_refused_also_when_speaking_as_a_node(string name, bool asNode) =>
        await ExpectAsync(await cluster.AddAsync(name, UserCluster.On("app/")),
            path => ForAllUsers.Concat(ForUsersWithKeys).Contains(path) ? default : ErrorCode.PermissionDenied,
            asNode ? new Metadata { { "kvstore-forwarded", "1" },
                { CallerAuthenticator.Header, "1,root,127.0.0.1,0" } } : null);

    [Fact]
    public Task What_a_node_passes_on_has_not_the_nodes_rights() =>
        ExpectAsync(cluster.Homes[1].Options.TlsCertificateFile, _ => ErrorCode.Unauthenticated,
            new Metadata { { "kvstore-forwarded", "1" } });

    [Fact]
    public async Task Who_has_the_right_passes_at_each_node()
    {
        var certificate = cluster.Authority.Make("root-again", "kvstore://test/client/root");
        for (var at = 0; at < cluster.Homes.Length; at++)
        {
            var node = cluster.Dial(certificate, at);
            foreach (var (path, request) in await CallsAsync())
            {
                var answer = await AnyCall.MakeAsync(node, path, request);
                Assert.True(answer.Code < ErrorCode.PermissionDenied, $"{path}: {answer.Text}");
                Assert.True(answer.Status == StatusCode.OK || answer.Code != default, $"{path}: {answer}");
                if (request is GetRequest or ScanRequest { CountOnly: false } or LeaseTimeToLiveRequest)
                    Assert.Contains(Secret, answer.Text, StringComparison.Ordinal);
            }
        }
    }

    [Fact]
    public async Task Health_answers_everybody_and_metrics_who_has_the_right()
    {
        var scraper = await cluster.AddAsync("scraper");
        await cluster.Root.Users.SetPasswordAsync("scraper", UserCluster.Password);
        Assert.Equal(StatusCode.OK, (await AnyCall.MakeAsync(cluster.Dial(null), $"{Health}/Check", null)).Status);
        Assert.Equal(HttpStatusCode.OK, await GetAsync("healthz", null));
        Assert.Equal(HttpStatusCode.OK, await GetAsync("readyz", null));
        Assert.Equal(HttpStatusCode.Unauthorized, await GetAsync("metrics", null));
        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync("metrics", scraper));
        await cluster.Root.Roles.GrantAsync("scraper", KvAdmin.Metrics);
        Assert.Equal(HttpStatusCode.OK, await GetAsync("metrics", scraper));
        Assert.Equal(HttpStatusCode.OK, await GetAsync("metrics", null, $"scraper:{UserCluster.Password}"));
        Assert.Equal(HttpStatusCode.Unauthorized, await GetAsync("metrics", null, "scraper:wrong"));

        async Task<HttpStatusCode> GetAsync(string path, string? certificate, string? basic = null)
        {
            var http = cluster.Http(certificate);
            if (basic is not null)
                http.DefaultRequestHeaders.Authorization =
                    new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(basic)));
            using var answer = await http.GetAsync(new Uri($"https://{cluster.Homes[0].Options.HttpAddress}/{path}"));
            return answer.StatusCode;
        }
    }

    /// <param name="expected">The expected error code. No code means that the authorizer allows the call.</param>
    private async Task ExpectAsync(string? certificate, Func<string, ErrorCode> expected, Metadata? headers = null)
    {
        var (node, calls) = (cluster.Dial(certificate), await CallsAsync());
        var before = await cluster.Root.GetAsync(Key.Memory);
        foreach (var (path, request) in calls)
        {
            var answer = await AnyCall.MakeAsync(node, path, request, headers);
            var refusal = answer.Code >= ErrorCode.PermissionDenied ? answer.Code : default;
            Assert.True(expected(path) == refusal, $"{path} {request}: {answer.Code} {answer.Text}");
            Assert.DoesNotContain(Secret, answer.Text, StringComparison.Ordinal);
        }
        Assert.Equal(before, await cluster.Root.GetAsync(Key.Memory));
    }

    /// <summary>
    /// Returns the calls to test. Their requests refer to a key, a lease and a lock that belong to the user root. A
    /// method that takes none of these gets an empty request.
    /// </summary>
    private async Task<List<(string Path, IMessage? Request)>> CallsAsync()
    {
        var root = cluster.Dial(cluster.Authority.Make("root-raw", "kvstore://test/client/root"));
        var lease = (await new Lease.LeaseClient(root).GrantAsync(new LeaseGrantRequest { TtlMs = 600_000 })).Lease;
        await cluster.Root.PutAsync(Key.Memory, Secret, new KvWriteOptions { Lease = new KvLeaseId(lease) });
        var get = new GetRequest { Key = Key };
        var place = (await new Kv.KvClient(root).GetAsync(get)).Header;
        var route = new Protocol.V1.Route { RangeId = place.RangeId, Epoch = place.Epoch };
        Operation[] operations =
        [
            new() { Get = get }, new() { Get = new() { Key = Key, Consistency = Consistency.Quorum } },
            new() { Scan = new() { Start = Key } }, new() { Scan = new() { Start = Key, CountOnly = true } },
            new() { Transaction = new() { Success = { new TransactionOperation { Get = new() { Key = Key } } } } },
            new() { CompareAndSwap = new() { Key = Key } }, new() { Increment = new() { Key = Key } },
            new() { Put = new() { Key = Key } }, new() { Delete = new() { Key = Key } },
            new() { Load = new() { Puts = { new PutRequest { Key = Key } } } },
        ];
        var claim = new AcquireLockRequest { Name = Secret, Lease = lease };
        var release = new ReleaseLockRequest { Name = Secret, Token = 1 };
        List<(string Path, IMessage? Request)> calls =
        [
            ("Lease/TimeToLive", new LeaseTimeToLiveRequest { Lease = lease, Keys = true }),
            .. operations.Select(each => ($"Kv/{each.OperationCase}",
                (IMessage?)Operation.Descriptor.Fields[(int)each.OperationCase].Accessor.GetValue(each))),
            .. operations.Select(each => ("Kv/Session",
                (IMessage?)new SessionRequest { Batches = { new Batch { Route = route, Operations = { each } } } })),
            .. operations.Where(each => each is { Get: null, Scan: null, Load: null }).Select(each => (
                "Kv/WriteInOrder",
                (IMessage?)new WriteInOrderRequest { Key = Key, Batch = new() { Operations = { each } } })),
            ("Kv/ReserveKeys", new ReserveKeysRequest
            {
                Intervals = { new KeyInterval { Key = ByteString.CopyFromUtf8($"{Secret}/reserved") } },
            }),
            ("Kv/TakeTurn", new TakeTurnRequest { Key = Key }),
            ("Watch/Watch", new WatchRequest { Create = new() { WatchId = 1, Key = Key } }),
            ("Lock/Acquire", claim), ("Election/Campaign", claim), ("Lock/Release", release),
            ("Election/Resign", release), ("Lock/Withdraw", new WithdrawClaimRequest { Name = Secret, Lease = lease }),
            ("Lock/Describe", new DescribeLockRequest { Name = Secret }),
            ("Election/Proclaim", new ProclaimRequest { Name = Secret, Token = 1 }),
            ("Election/Leader", new LeaderRequest { Name = Secret }),
            ("Election/Observe", new LeaderRequest { Name = Secret }),
            ("Lease/KeepAlive", new LeaseKeepAliveRequest { Leases = { lease } }),
            ("Lease/Revoke", new LeaseRevokeRequest { Lease = lease }),
            ("Backup/ReadRange", new ReadRangeRequest { Route = route }),
        ];
        var others = Methods.Select(method => method.FullName[1..].Replace("kvstore.v1.", "", StringComparison.Ordinal))
            .Except(calls.Select(call => call.Path).Append("Users/SignIn"));
        return [.. calls, .. others.Select(path => (path, (IMessage?)null))];
    }
}
