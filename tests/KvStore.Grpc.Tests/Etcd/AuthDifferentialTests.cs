using Google.Protobuf;
using KvStore.Etcd.V3;
using Xunit.Abstractions;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// Sends the same random Auth and KV requests, as random users, to a real etcd and to a KvStore node. Requests to which
/// etcd 3.4 and 3.6 respond differently are left out: permissions without keys, and reading the role root.
/// </summary>
public sealed class AuthDifferentialTests(ITestOutputHelper output)
{
    private const int Seed = 1, Steps = 600;

    private static readonly string[] Users = ["root", "ann", "bob"], Roles = ["root", "red", "green"];
    private static readonly (string Key, string End)[] Intervals =
        [("a", ""), ("b", "d"), ("c", "f"), ("e", "\0"), ("\0", "\0"), ("d", "")];

    private readonly Random _random = new(Seed);

    [EtcdFact]
    public Task A_single_node_treats_users_like_etcd() => CompareThroughAsync(EntryNode.Leader);

    [EtcdFact]
    [Trait("Category", "Long")]
    public Task A_follower_treats_users_like_etcd() => CompareThroughAsync(EntryNode.Follower);

    [EtcdFact]
    [Trait("Category", "Long")]
    public Task A_node_without_a_replica_treats_users_like_etcd() => CompareThroughAsync(EntryNode.WithoutReplica);

    private async Task CompareThroughAsync(EntryNode node)
    {
        await using var etcd = await EtcdProcess.StartAsync("--bcrypt-cost", "4");
        await using var entry = await ClusterEntry.StartAsync(node,
            options => options with { EtcdPasswordsWithoutTls = true, EtcdBcryptCost = 4 });
        var findings = await RunAsync(new EtcdEndpoint(etcd.Channel), new EtcdEndpoint(entry.Channel));
        output.WriteLine(string.Join("; ", findings.Errors));
        findings.AssertNone();
        Assert.True(findings.Errors.Count >= 13, string.Join("; ", findings.Errors));
    }

    private async Task<Findings> RunAsync(EtcdEndpoint theirs, EtcdEndpoint ours)
    {
        var findings = new Findings(Seed);
        foreach (var (user, request) in AuthScript.Requests())
            await CompareAsync(user == "" ? null : new() { Name = user, Password = AuthScript.Password }, request);
        for (; findings.Step < Steps; findings.Step++)
            await CompareAsync(
                _random.Next(10) == 0 ? null : new() { Name = Pick([.. Users, "root"]), Password = Password() },
                NextRequest());
        return findings;

        async Task CompareAsync(AuthenticateRequest? signIn, IMessage request)
        {
            (theirs.Token, ours.Token) = ("", "");
            if (signIn is not null)
            {
                var (their, our) = (await theirs.SendAsync(signIn), await ours.SendAsync(signIn));
                (theirs.Token, ours.Token) = (TakeToken(their), TakeToken(our));
                findings.Compare(signIn, their, our);
            }
            var (expected, actual) = (await theirs.SendAsync(request), await ours.SendAsync(request));
            findings.Compare(request, expected, actual);
            // Once the two servers have applied different changes, all later responses would differ too.
            if (expected.Response is null != actual.Response is null) findings.AssertNone();
        }

        static string TakeToken(Outcome outcome)
        {
            if (outcome.Response is not AuthenticateResponse response) return "";
            (var token, response.Token) = (response.Token, "");
            return token;
        }
    }

    private IMessage NextRequest()
    {
        var (user, role, (key, end)) = (Pick(Users), Pick(Roles), Pick(Intervals));
        var (start, rangeEnd) = (ByteString.CopyFromUtf8(key), ByteString.CopyFromUtf8(end));
        var put = new PutRequest
        {
            Key = ByteString.CopyFromUtf8(Pick(["a", "b", "d", "g"])), PrevKv = Pick([true, false]),
        };
        return _random.Next(44) switch
        {
            0 => new AuthDisableRequest(),
            < 4 => new AuthEnableRequest(),
            < 7 => new AuthUserAddRequest { Name = Pick([user, user, ""]), Password = "pw", Options = new() },
            7 => new AuthUserDeleteRequest { Name = user },
            8 => new AuthUserChangePasswordRequest { Name = user, Password = "pw" },
            < 14 => new AuthUserGrantRoleRequest { User = user, Role = role },
            < 16 => new AuthUserRevokeRoleRequest { Name = user, Role = Pick([role, "root"]) },
            < 19 => new AuthRoleAddRequest { Name = Pick([role, role, ""]) },
            19 => new AuthRoleDeleteRequest { Role = role },
            < 24 => new AuthRoleGrantPermissionRequest
            {
                Name = role,
                Perm = new() { PermType = (Permission.Types.Type)_random.Next(3), Key = start, RangeEnd = rangeEnd },
            },
            < 26 => new AuthRoleRevokePermissionRequest { Role = role, Key = start, RangeEnd = rangeEnd },
            < 28 => new AuthUserGetRequest { Name = user },
            < 30 => new AuthRoleGetRequest { Role = Pick(Roles[1..]) },
            30 => new AuthUserListRequest(),
            31 => new AuthRoleListRequest(),
            < 37 => new RangeRequest { Key = start, RangeEnd = rangeEnd },
            < 41 => put,
            41 => new DeleteRangeRequest { Key = start, RangeEnd = rangeEnd, PrevKv = true },
            _ => new TxnRequest
            {
                Success = { new RequestOp { RequestPut = new() { Key = put.Key } } },
                Failure = { new RequestOp { RequestRange = new() { Key = start, RangeEnd = rangeEnd } } },
            },
        };
    }

    private string Password() => _random.Next(20) == 0 ? "wrong" : "pw";

    private T Pick<T>(T[] choices) => choices[_random.Next(choices.Length)];
}
