using System.Text;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Indexes;
using KvStore.Protocol.V1;
using KvStore.Server.Indexes;
using KvStore.Tests;

namespace KvStore.Server.Tests.Access;

/// <summary>
/// Makes the same calls as a generated user, first while only the records that the user may read exist, and then while
/// all tenants have records. Every response and error must be the same, and every permitted query must be complete.
/// </summary>
public sealed class TenantIsolationTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    private const int QueriesPerTenant = 4;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(0, TestSize.Of(6, 100))];

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Category", "Long")]
    public async Task A_user_gets_all_its_own_records_and_the_same_answers_whatever_others_store(int seed)
    {
        var scene = new GeneratedTenants(seed);
        var user = await AddUserAsync($"tenant{seed}", scene);
        var own = scene.NextRecords().FindAll(record => scene.MayRead(record.Key) && scene.Pick(true, true, false));
        var foreign = scene.NextRecords().FindAll(record => !scene.MayRead(record.Key));
        TenantQuery[] queries =
        [
            .. from tenant in scene.Tenants
               from _ in Enumerable.Range(0, scene.MayQuery(tenant) ? 2 * QueriesPerTenant : QueriesPerTenant)
               select TenantQuery.Generate(scene, tenant),
        ];
        await StoreAsync(own);
        await Task.WhenAll(scene.Indexes.Select(index => cluster.Root.Indexes.CreateAsync(index)));

        var alone = await ObserveAsync(user, scene, queries, own);
        var conditions = await ReadConditionsAsync(user, scene.Tenants.First(scene.MayQuery), scene);

        await StoreAsync(foreign);
        var stranger = scene.Pick(Array.FindAll(scene.Tenants, tenant => !scene.MayQuery(tenant)));
        var strangersIndex = new KvIndexDefinition(scene.RecordsOf(stranger), "tags", new KvIndexField("/login"));
        await cluster.Root.Indexes.CreateAsync(strangersIndex);

        Assert.True(await HoldAsync(user, conditions), "the writes of others do not conflict with a query");
        await CheckForeignConditionsAsync(user, scene, stranger, ownKey: conditions[0].Key);
        Assert.Equal(alone, await ObserveAsync(user, scene, queries, own));

        await Task.WhenAll(scene.Indexes.Append(strangersIndex)
            .Select(index => cluster.Root.Indexes.DropAsync(index.Prefix, index.Name)));
    }

    private async Task<User> AddUserAsync(string name, GeneratedTenants scene)
    {
        var roles = new List<string>();
        foreach (var permission in scene.Permissions)
        {
            roles.Add($"{name}-{roles.Count}");
            await cluster.Root.Roles.AddAsync(roles[^1]);
            await cluster.Root.Roles.GrantAsync(roles[^1], permission);
        }
        await cluster.Root.Users.AddAsync(name, roles: roles);

        var certificate = cluster.Authority.MakeClient(name);
        return new([cluster.Dial(certificate, 0), cluster.Dial(certificate, 1)], cluster.Http(certificate));
    }

    private Task StoreAsync(List<TenantRecord> records) =>
        Task.WhenAll(records.Select(async record => await cluster.Root.PutAsync(record.Key, record.Json)));

    private async Task<List<string>> ObserveAsync(User user, GeneratedTenants scene, TenantQuery[] queries,
        List<TenantRecord> own)
    {
        var seen = new List<string>();
        foreach (var query in queries)
        {
            string[]? expected = query.Form == TenantForm.Bounds || !scene.MayQuery(query.Tenant) ? null
                : [.. own.Where(each => each.Tenant == query.Tenant && query.Selects(each)).Select(each => each.Key)];
            var node = user.Nodes[query.Node];
            Assert.Equal(expected, await ReadPagesAsync(node, query.Request, seen));
            await CountOverHttpAsync(user, query, expected, seen);
            if (expected is not null) await ForgeCursorsAsync(node, scene, query, expected, seen);
        }

        foreach (var tenant in scene.Tenants)
        {
            await InspectAsync(user.Nodes[0], scene, tenant, seen);
            if (scene.MayQuery(tenant)) await WriteAsync(user.Nodes[1], scene.RecordsOf(tenant), seen);
        }
        seen.Add((await AnyCall.MakeAsync(user.Nodes[1], "Indexes/List", new ListIndexesRequest())).Text);
        return seen;
    }

    /// <summary>Returns the sorted keys of all pages, or null if the query is denied.</summary>
    private static async Task<string[]?> ReadPagesAsync(CallInvoker node, QueryIndexRequest first, List<string> seen)
    {
        var (request, keys) = (first.Clone(), new List<string>());
        do
        {
            var call = await AnyCall.MakeAsync(node, "Indexes/Query", request);
            seen.Add(call.Text);
            if (call.Code == ErrorCode.PermissionDenied) return null;
            Assert.True(call.Status == StatusCode.OK, call.Text);

            var page = QueryIndexResponse.Parser.ParseFrom(call.Bytes);
            keys.AddRange(page.Records.Select(record => record.Key.ToStringUtf8()));
            request.Cursor = page.Cursor;
        }
        while (request.Cursor.Length > 0);
        return [.. keys.Order(StringComparer.Ordinal)];
    }

    private async Task CountOverHttpAsync(User user, TenantQuery query, string[]? expected, List<string> seen)
    {
        var url = new Uri($"https://{cluster.Homes[query.Node].Options.ClientAddress}{query.CountUrl()}");
        using var response = await user.Http.GetAsync(url);
        var body = await response.Content.ReadAsStringAsync();

        seen.Add(body);
        if (expected is null) Assert.Equal(System.Net.HttpStatusCode.Forbidden, response.StatusCode);
        else Assert.Equal($$"""{"count":{{expected.Length}}}""", body.Trim());
    }

    /// <summary>Sends cursors with a valid checksum whose positions lie in other tenants.</summary>
    private async Task ForgeCursorsAsync(CallInvoker node, GeneratedTenants scene, TenantQuery query, string[] expected,
        List<string> seen)
    {
        var keyspace = cluster.Servers[0].Node!.Map!.FindKeyspace("default")!.Id;
        var index = new Node.Indexes.IndexName(keyspace, ByteString.CopyFromUtf8(scene.Prefix),
            query.Request.Index.Name);
        var cursors = IndexCursors.Of(index, query.Request, query.Form == TenantForm.View ? query.Tenant : null);
        foreach (var position in (string[])[$"{scene.Tenants[^1]}/", "\uFFFD"])
        {
            var request = query.Request.Clone();
            request.Cursor = cursors.CursorAt((byte[])[(byte)'k', (byte)scene.Segments, .. Utf8(position)]);
            Assert.Subset(expected.ToHashSet(), (await ReadPagesAsync(node, request, seen))!.ToHashSet());
        }

        var borrowed = query.Request.Clone();
        borrowed.Cursor = IndexCursors.Of(index, query.Request, tenant: "other").CursorAt(Utf8("k"));
        Assert.Equal(ErrorCode.InvalidArgument, (await AnyCall.MakeAsync(node, "Indexes/Query", borrowed)).Code);
    }

    private static async Task InspectAsync(CallInvoker node, GeneratedTenants scene, string tenant, List<string> seen)
    {
        var name = new IndexName { Prefix = ByteString.CopyFromUtf8(scene.RecordsOf(tenant)), Name = "tags" };
        var prefix = ByteString.CopyFromUtf8($"{scene.Prefix}{tenant}/");

        var list = await AnyCall.MakeAsync(node, "Indexes/List", new ListIndexesRequest { Prefix = prefix });
        var status = await AnyCall.MakeAsync(node, "Indexes/Describe", new DescribeIndexRequest { Index = name });
        var verified = await AnyCall.MakeAsync(node, "Indexes/Verify", new VerifyIndexRequest { Index = name });

        seen.AddRange([list.Text, status.Text, verified.Text]);
        Assert.Equal(scene.MayQuery(tenant) ? ["login", "tags"] : [],
            ListIndexesResponse.Parser.ParseFrom(list.Bytes).Indexes.Select(each => each.Definition.Index.Name));
        Assert.Equal(scene.MayQuery(tenant) ? StatusCode.OK : StatusCode.PermissionDenied, status.Status);
    }

    /// <summary>Tries every login that the other tenants have. Only the tenant's own logins are duplicates.</summary>
    private async Task WriteAsync(CallInvoker node, string records, List<string> seen)
    {
        var key = records + "new";
        for (var id = 0; id < GeneratedTenants.RecordsPerTenant; id++)
        {
            var put = await AnyCall.MakeAsync(node, "Kv/Put", new PutRequest
            {
                Key = ByteString.CopyFromUtf8(key),
                Value = ByteString.CopyFromUtf8($$"""{"login":"u{{id}}"}"""),
            });
            seen.Add(put.Status == StatusCode.OK ? "stored" : put.Text);
        }
        await cluster.Root.DeleteAsync(key);
    }

    /// <summary>Even a true condition on another tenant must not hold, whichever key it names.</summary>
    private async Task CheckForeignConditionsAsync(User user, GeneratedTenants scene, string stranger,
        ByteString ownKey)
    {
        var root = new User([cluster.Dial(cluster.Authority.MakeClient("root"))], user.Http);
        var conditions = await ReadConditionsAsync(root, stranger, scene);
        Assert.True(await HoldAsync(root, conditions));

        var denial = await Assert.ThrowsAsync<RpcException>(() => HoldAsync(user, conditions));
        Assert.Equal(StatusCode.PermissionDenied, denial.StatusCode);
        foreach (var condition in conditions) condition.Key = ownKey;
        Assert.False(await HoldAsync(user, conditions));
    }

    private static async Task<Compare[]> ReadConditionsAsync(User user, string tenant, GeneratedTenants scene)
    {
        var count = await new Protocol.V1.Indexes.IndexesClient(user.Nodes[0]).CountAsync(new()
        {
            Index = new() { Prefix = ByteString.CopyFromUtf8(scene.Prefix), Name = "login" },
            Filter = new() { Equal = { new IndexValue { Literal = tenant } } },
            Transaction = new(),
        });
        return [.. count.Conditions.Compares];
    }

    /// <summary>Asks every node, so that one of them forwards the call.</summary>
    private static async Task<bool> HoldAsync(User user, Compare[] conditions)
    {
        var request = new TransactionRequest { AcrossRanges = true, Compares = { conditions } };
        var results = await Task.WhenAll(
            user.Nodes.Select(node => new Kv.KvClient(node).TransactionAsync(request).ResponseAsync));
        return Assert.Single(results.Select(result => result.Succeeded).Distinct());
    }

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private sealed record User(CallInvoker[] Nodes, HttpClient Http);
}
