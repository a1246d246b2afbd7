using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using static KvStore.Server.Tests.Access.UserCluster;
using RoleRecord = KvStore.StateMachine.Protos.Commands.RoleRecord;
using UsersState = KvStore.StateMachine.Protos.State.UsersState;

namespace KvStore.Server.Tests.Access;

/// <summary>Covers the creation, sign-in and deletion of users.</summary>
public sealed class AccountTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    private KvUsers Accounts => cluster.Root.Users;

    private KvRoles Roles => cluster.Root.Roles;

    [Fact]
    public async Task A_wrong_password_and_an_unknown_user_are_told_the_same()
    {
        await Accounts.AddAsync("ann", Password);
        Assert.Equal("ann", (await cluster.SignIn("ann").Users.WhoAmIAsync())!.Name);
        foreach (var name in (string[])["ann", "nobody", "root"])
            await RefusedAsync<KvPermissionDeniedException>(cluster.SignIn(name, "mistyped").GetAsync("a").AsTask(),
                "get 'a': wrong name or password");
    }

    [Fact]
    public async Task A_token_counts_at_all_nodes_until_the_password_changes_and_is_kept_nowhere()
    {
        await Accounts.AddAsync("bob", Password);
        var token = (await new Users.UsersClient(cluster.Dial(null))
            .SignInAsync(new SignInRequest { Name = "bob", Password = Password })).Token;
        await cluster.AddAsync("readers", On("a"));
        await Accounts.GrantAsync("bob", "readers");
        var get = new GetRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a") };
        var headers = new Metadata { { "authorization", $"Bearer {token}" } };
        CallInvoker[] nodes = [cluster.Dial(null), cluster.Dial(null, 1)];
        foreach (var node in nodes) await new Kv.KvClient(node).GetAsync(get, headers);
        await Accounts.SetPasswordAsync("bob", Password);
        foreach (var node in nodes)
            await Patiently.UntilAsync(
                async () => (await AnyCall.MakeAsync(node, "Kv/Get", get, headers)).Code == ErrorCode.TokenExpired,
                "the token has ended");
        var kept = string.Concat(
            Directory.GetFiles(cluster.Homes[0].Options.DataDirectory, "*.wal", SearchOption.AllDirectories)
                .Select(file => File.ReadAllText(file, Encoding.Latin1)).Concat(cluster.Log.Lines));
        Assert.Equal((true, false, false), (Has("readers"), Has(Password), Has(token)));

        bool Has(string text) => kept.Contains(text, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_client_signs_in_again_by_itself_and_may_set_its_own_password_alone()
    {
        var byCertificate = cluster.Connect(await cluster.AddAsync("cat", On("cat/")));
        await Accounts.SetPasswordAsync("cat", Password);
        var cat = cluster.SignIn("cat");
        await cat.IncrementAsync("cat/n");
        await Accounts.SetPasswordAsync("cat", Password);
        await cat.IncrementAsync("cat/n");
        await cat.Users.SetPasswordAsync("cat", "another one");
        Assert.Equal(3, (await cat.IncrementAsync("cat/n")).Value);
        const string lack = "user cat lacks the admin permission on users";
        await RefusedAsync<KvPermissionDeniedException>(cat.Users.SetPasswordAsync("root", Password), lack);
        await RefusedAsync<KvPermissionDeniedException>(byCertificate.Users.SetPasswordAsync("cat", Password), lack);
    }

    [Fact]
    public async Task Who_has_a_nodes_key_sets_a_lost_password()
    {
        await Accounts.AddAsync("dan", "forgotten");
        await cluster.Connect(cluster.Homes[0].Options.TlsCertificateFile).Users.SetPasswordAsync("dan", Password);
        Assert.Equal("dan", (await cluster.SignIn("dan").Users.WhoAmIAsync())!.Name);
    }

    [Fact]
    public async Task A_certificate_of_another_maker_names_its_user_by_the_common_name()
    {
        await Accounts.AddAsync("node");
        var client = cluster.Connect(cluster.Authority.Make("node", uri: null, [TestAuthority.ClientUsage]));
        Assert.Equal("node", (await client.Users.WhoAmIAsync())!.Name);
        await RefusedAsync<KvPermissionDeniedException>(client.Users.ListAsync(), "admin permission on users");
    }

    [Fact]
    public async Task Each_right_of_administration_opens_its_own_calls()
    {
        (KvAdmin Right, string Path)[] calls = [(KvAdmin.Cluster, "Members/RaiseClusterVersion"),
            (KvAdmin.Users, "Users/List"), (KvAdmin.Backups, "Users/Export"), (KvAdmin.Metrics, "Cluster/Status")];
        foreach (var (given, _) in calls)
        {
            var node = cluster.Dial(await cluster.AddAsync($"{given}"));
            await Roles.GrantAsync($"{given}", given);
            foreach (var (needed, path) in calls)
                Assert.Equal(needed == given || needed == KvAdmin.Metrics ? StatusCode.OK : StatusCode.PermissionDenied,
                    (await AnyCall.MakeAsync(node, path, null)).Status);
            await Roles.DeleteAsync($"{given}");
        }
    }

    [Fact]
    public async Task Changes_at_the_same_time_are_all_made_and_a_repeated_one_once()
    {
        await Roles.AddAsync("many");
        await Task.WhenAll(Enumerable.Range(0, 8).Select(i => Roles.GrantAsync("many", On($"{i}"))));
        Assert.Equal(8, (await Roles.ListAsync()).Single(role => role.Name == "many").Permissions.Count);
        var users = new Users.UsersClient(cluster.Dial(cluster.Homes[0].Options.TlsCertificateFile));
        var (request, id) = (new AddUserRequest { Name = "once" }, new Metadata { { "kvstore-change-id", "7" } });
        await users.AddUserAsync(request, id);
        await Accounts.DeleteAsync("once");
        await users.AddUserAsync(request, id);
        Assert.DoesNotContain(await Accounts.ListAsync(), user => user.Name == "once");
    }

    [Fact]
    public async Task Bad_input_is_named_and_changes_nothing()
    {
        await cluster.AddAsync("eve", On("eve/"));
        var before = await Accounts.ExportAsync();
        await RefusedAsync<KvNotFoundException>(Accounts.DeleteAsync("x"), "there is no user x");
        await RefusedAsync<KvNotFoundException>(Accounts.GrantAsync("eve", "x"), "there is no role x");
        await RefusedAsync<KvNotFoundException>(Roles.GrantAsync("eve", On("a") with { Keyspace = "x" }), "keyspace x");
        await RefusedAsync<KvInvalidArgumentException>(Accounts.AddAsync("a b"), "letters, digits");
        await RefusedAsync<KvInvalidArgumentException>(Accounts.AddAsync("x", ""), "8 to 1024 characters");
        await RefusedAsync<KvInvalidArgumentException>(Accounts.ImportAsync(new byte[] { 0 }), "by Users.Export");
        await RefusedAsync<KvInvalidArgumentException>(Roles.GrantAsync("eve", On("a", 0)), "read, write or both");
        await RefusedAsync<KvInvalidArgumentException>(
            Roles.GrantAsync("eve", new KvPermission(KvAccess.Read, new KvRange("b", "a"))), "after start");
        await RefusedAsync<KvInvalidArgumentException>(Accounts.AddAsync(new string('x', 129)), "1 to 128 characters");
        var roles = Enumerable.Range(0, 9000).Select(i => new RoleRecord { Name = $"{i}".PadLeft(128, 'r') });
        await RefusedAsync<KvPreconditionFailedException>(
            Accounts.ImportAsync(new UsersState { Roles = { roles } }.ToByteArray()), "limit of 1048576 bytes");
        await RefusedAsync<KvPreconditionFailedException>(Accounts.AddAsync("eve"), "user eve already exists");
        await RefusedAsync<KvPreconditionFailedException>(Accounts.InitializeAsync("x"), "already has users");
        await RefusedAsync<KvPreconditionFailedException>(Accounts.DeleteAsync("root"), "last administrator");
        await RefusedAsync<KvPreconditionFailedException>(Accounts.RevokeAsync("root", "admin"), "last administrator");
        await RefusedAsync<KvPreconditionFailedException>(Roles.DeleteAsync("admin"), "built in");
        await RefusedAsync<KvPreconditionFailedException>(Roles.RevokeAsync("eve", On("eve/a")), "does not have that");
        Assert.Equal(before, await Accounts.ExportAsync());
    }

    [Fact]
    public async Task A_client_with_a_long_timeout_gives_a_node_time_to_hash_a_password()
    {
        var (root, deadlines) = (cluster.Authority.MakeClient("root"), new AddUserDeadlines());
        var (options, invoker) = (cluster.Authority.ClientOptions(root), cluster.Dial(root).Intercept(deadlines));
        options.Timeout = TimeSpan.FromHours(1);
        await using var client =
            new KvClient([cluster.Homes[0].Options.ClientAddress], options, _ => new InvokerChannel(invoker));
        var began = DateTime.UtcNow;

        await client.Users.AddAsync("patient", Password);

        Assert.InRange(deadlines.Last - began, TimeSpan.FromMinutes(30), TimeSpan.FromHours(1));
    }

    [Fact]
    public void A_password_goes_out_over_TLS_only()
    {
        var options = new KvClientOptions { User = "ann", Password = Password };
        var refused = Assert.Throws<KvInvalidArgumentException>(() => new KvClient(cluster.Homes[0].Endpoint, options));
        Assert.Contains("does not use TLS, but a password is configured", refused.Message, StringComparison.Ordinal);
    }

    internal static async Task RefusedAsync<T>(Task call, string why) where T : KvException =>
        Assert.Contains(why, (await Assert.ThrowsAsync<T>(() => call)).Message, StringComparison.Ordinal);

    private sealed class InvokerChannel(CallInvoker invoker) : ChannelBase("intercepted")
    {
        public override CallInvoker CreateCallInvoker() => invoker;
    }

    private sealed class AddUserDeadlines : Interceptor
    {
        public DateTime Last { get; private set; }

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            if (request is AddUserRequest) Last = context.Options.Deadline!.Value;
            return continuation(request, context);
        }
    }
}
