using Google.Protobuf;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Configuration;
using KvStore.Server.Guards;
using KvStore.Server.Issuers;
using KvStore.Server.Methods;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Tests.Access;

/// <summary>Tests the authorizer's decision for every combination of security mode and kind of caller.</summary>
public sealed class AuthorizerTests
{
    private static readonly PasswordRecord Password = new() { Salt = ByteString.CopyFromUtf8("sixteen letters.") };

    /// <summary>
    /// A user table in which etcd authentication is enabled for the keyspace "etcd". The etcd user "ann" has only write
    /// permission, on the key "k".
    /// </summary>
    private static readonly UserTable EtcdUsers = UserTable.Empty.WithEtcdAuth(
    [
        new EtcdAuthRecord
        {
            Keyspace = "etcd", Enabled = true,
            Users =
            {
                new EtcdUserRecord { Name = "root", Id = 101, Roles = { "root" } },
                new EtcdUserRecord { Name = "ann", Id = 102, Roles = { "writer" } },
            },
            Roles =
            {
                new EtcdRoleRecord
                {
                    Name = "writer",
                    Permissions = { new EtcdPermissionRecord { Type = 1, Key = ByteString.CopyFromUtf8("k") } },
                },
            },
        },
    ]);

    private static readonly TestIssuer Issuer = new("https://issuer.test");
    private static readonly DateTimeOffset Now = DateTimeOffset.UtcNow;

    /// <summary>
    /// Adds cluster users and a token issuer to <see cref="EtcdUsers"/>. The user "app" and the issuer's tokens with
    /// the subject "app" both have the role "reader", which can only read the keyspace "default".
    /// </summary>
    private static readonly UserTable AllUsers = EtcdUsers.After(new ChangeUsers
    {
        Users =
        {
            new UserRecord { Name = "admin", Roles = { "admin" } },
            new UserRecord { Name = "app", Roles = { "reader" }, Password = Password },
        },
        Roles =
        {
            new RoleRecord
            {
                Name = "reader",
                Permissions = { new PermissionRecord { Keyspace = "default", Rights = (uint)KeyPermissions.Read } },
            },
        },
        Issuers = { Issuer.RecordOf("sso", "reader", "sub", "app") },
    }).WithIdentity(new IdentityRecord { Name = "sso:app" })!;

    /// <summary>Node 1 has been removed, and node 2 has yet to join.</summary>
    private static readonly ClusterMap Map = new(default, revision: 1, clusterVersion: 4, [], [], [],
        [new(new KeyspaceId(100), "default", default), new(KeyspaceId.Etcd, "etcd", default)], new NodeId(1));

    private static readonly Caller Token = new(CallerKind.Token, "app", "") { Stamp = Tokens.StampOf(Password) };

    private static readonly Caller[] Callers =
    [
        new(CallerKind.Anonymous, "", ""), new(CallerKind.Anonymous, "", "") { IsForwarded = true },
        new(CallerKind.Certificate, "admin", ""), new(CallerKind.Certificate, "app", ""),
        new(CallerKind.Certificate, "stranger", ""),
        Token, Token with { Stamp = 1 }, new(CallerKind.BadToken, "", ""),
        EtcdUser("root"), EtcdUser("ann"), EtcdUser("root") with { Stamp = 1 },
        new(CallerKind.Node, "2", ""),
        new(CallerKind.Node, "1", ""), new(CallerKind.Node, "1", "") { IsForwarded = true },
        External("app"), External("admin"), External("app", $$"""{"exp":{{Now.ToUnixTimeSeconds()}}}"""),
        new(CallerKind.BadToken, "", "") { TokenRefusal = TokenErrors.Unsigned },
    ];

    /// <summary>
    /// Each letter is the decision for one entry of <see cref="Callers"/>: + allowed, D denied, A unauthenticated, T
    /// invalid token, U unavailable. Spaces separate these groups of callers: anonymous (direct, forwarded);
    /// certificates (admin, app, unknown user); tokens (valid, issued for an old password, invalid); etcd users (root,
    /// ann, signed in with an old password); a node; a removed node (direct, forwarding); tokens of an external issuer
    /// (valid, matching no rule, expired, refused). The last group applies only to a cluster with users.
    /// </summary>
    [Theory]
    [InlineData("Open", "Kv/Get etcd", "++ +++ +++ +++ + ++", "++ +++ +++ +++ + ++")]
    [InlineData("Open", "Recovery/TakeOver", "++ +++ +++ +++ + ++", "++ +++ +++ +++ + ++")]
    [InlineData("EtcdUsers", "Kv/Get default", "++ +++ +++ DDT + AU", "++ +++ +++ UUU + AU")]
    [InlineData("EtcdUsers", "Kv/Get etcd", "AA DDD DDT +DT + AU", "UU UUU UUU UUU + AU")]
    [InlineData("EtcdUsers", "Kv/Get unknown", "++ +++ +++ DDT + AU", "UU UUU UUU UUU + AU")]
    [InlineData("EtcdUsers", "Kv/Snapshot etcd", "++ +++ +++ +DT + AU", "++ +++ +++ UUU + AU")]
    [InlineData("EtcdUsers", "Cluster/Status", "++ +++ +++ DDT + AU", "++ +++ +++ DDT + AU")]
    [InlineData("EtcdUsers", "Recovery/TakeOver", "++ +++ +++ DDT + AU", "++ +++ +++ DDD + AU")]
    [InlineData("EtcdUsers", "Users/SignIn", "++ +++ +++ +++ + ++", "++ +++ +++ +++ + ++")]
    [InlineData("EtcdUsers", "Kv/Unlisted", "DD DDD DDD DDD D DD", "DD DDD DDD DDD D DD")]
    [InlineData("EtcdRoot", "Kv/Get default", "AA DDD TTT DDT + AU", "UU UUU UUU UUU + AU")]
    [InlineData("EtcdRoot", "Kv/Get etcd", "AA DDD TTT +DT + AU", "UU UUU UUU UUU + AU")]
    [InlineData("EtcdRoot", "Kv/Snapshot etcd", "AA DDD TTT +DT + AU", "UU UUU UUU UUU + AU")]
    [InlineData("EtcdRoot", "Cluster/Status", "AA DDD TTT DDT + AU", "UU DDD UUU DDT + AU")]
    [InlineData("EtcdRoot", "Recovery/TakeOver", "AA DDD TTT DDT + AU", "DD DDD DDD DDD + AU")]
    [InlineData("EtcdRoot", "Users/SignIn", "++ +++ +++ +++ + ++", "++ +++ +++ +++ + ++")]
    [InlineData("Certificates", "Kv/Get etcd", "A+ +++ AAA +++ + AU", "UU UUU UUU UUU + AU")]
    [InlineData("Certificates", "Cluster/Status", "A+ +++ AAA +++ + AU", "UU +++ UUU +++ + AU")]
    [InlineData("Certificates", "Recovery/TakeOver", "A+ +++ AAA +++ + AU", "DD DDD DDD DDD + AU")]
    [InlineData("Certificates", "Users/SignIn", "++ +++ +++ +++ + ++", "++ +++ +++ +++ + ++")]
    [InlineData("Certificates", "Kv/Unlisted", "DD DDD DDD DDD D DD", "DD DDD DDD DDD D DD")]
    [InlineData("Users", "Kv/Get default", "AA ++A +TT DDT + AU +ATA", "UU UUU UUU UUU + AU UUTU")]
    [InlineData("Users", "Kv/Get etcd", "AA +DA DTT +DT + AU DATA", "UU UUU UUU UUU + AU UUTU")]
    [InlineData("Users", "Kv/Snapshot etcd", "AA +DA DTT +DT + AU DATA", "UU UUU UUU UUU + AU UUTU")]
    [InlineData("Users", "Users/WhoAmI", "AA ++A +TT ++T + AU +ATA", "UU UUU UUU UUU + AU UUTU")]
    [InlineData("Users", "Cluster/Status", "AA +DA DTT DDT + AU DATA", "AA +DA DTT DDT + AU DATA")]
    [InlineData("Users", "Recovery/TakeOver", "AA +DA DTT DDT + AU DATA", "DD DDD DDD DDD + AU DDTD")]
    [InlineData("Users", "Users/SignIn", "++ +++ +++ +++ + ++ ++++", "++ +++ +++ +++ + ++ ++++")]
    [InlineData("Users", "Kv/Unlisted", "DD DDD DDD DDD D DD DDDD", "DD DDD DDD DDD D DD DDDD")]
    [InlineData("Users", "etcdserverpb.Maintenance/Defragment", "AA +DA DTT +DT + AU DATA", "UU UUU UUU UUU + AU UUTU")]
    public void A_decision_follows_from_the_mode_the_caller_and_the_request(string mode, string call, string expected,
        string expectedWhenStale)
    {
        var state = StateOf(Enum.Parse<SecurityMode>(mode));
        Assert.Equal(expected.Replace(" ", "", StringComparison.Ordinal), Decide(state));
        Assert.Equal(expectedWhenStale.Replace(" ", "", StringComparison.Ordinal),
            Decide(state with { IsStale = true }));

        string Decide(SecurityState given) => string.Concat(Callers
            .Where(caller => mode == "Users" || caller is { Token: null, TokenRefusal: null })
            .Select(caller => LetterOf(given, caller, call)));
    }

    [Fact]
    public void The_table_has_every_kind_of_caller() =>
        Assert.Equal(Enum.GetValues<CallerKind>(), Callers.Select(caller => caller.Kind).Distinct().Order());

    /// <summary>
    /// Each case lists the expected security modes for three user tables: an empty one, <see cref="EtcdUsers"/> and
    /// <see cref="AllUsers"/>.
    /// </summary>
    [Theory]
    [InlineData(TlsMode.Off, false, "Open EtcdUsers Users")]
    [InlineData(TlsMode.Off, true, "EtcdUsers EtcdUsers Users")]
    [InlineData(TlsMode.Optional, false, "Open EtcdUsers Users")]
    [InlineData(TlsMode.Required, false, "Certificates EtcdRoot Users")]
    [InlineData(TlsMode.Required, true, "Certificates EtcdRoot Users")]
    public void The_mode_follows_from_the_settings_and_the_users(TlsMode tls, bool plainPasswords, string modes)
    {
        var options = new KvStoreServerOptions { Tls = tls, EtcdPasswordsWithoutTls = plainPasswords };
        UserTable[] tables = [UserTable.Empty, EtcdUsers, AllUsers];
        Assert.Equal(modes, string.Join(' ', tables.Select(users => new SecurityState(options, users).Mode)));
    }

    [Theory]
    [InlineData("Kv/Snapshot etcd")]
    [InlineData("Kv/HoldSnapshot etcd")]
    [InlineData("Kv/DescribeHistory etcd")]
    [InlineData("Lease/TimeToLive etcd")]
    public void The_exemption_for_backups_does_not_apply_to_a_nested_call(string call)
    {
        var (state, native) = (StateOf(SecurityMode.EtcdUsers), Callers[0]);
        Assert.Equal('+', LetterOf(state, native, call));
        Assert.Equal('A', LetterOf(state, native with { UsesEtcdApi = true, Keyspace = "etcd" }, call));
    }

    [Theory]
    [InlineData("root", "root", true, '+')]
    [InlineData("root", "reader", true, 'D')]
    [InlineData("other", "root", true, 'D')]
    [InlineData("other", "root", false, '+')]
    public void Only_the_root_of_all_protected_keyspaces_administers(string user, string role, bool isEnabled,
        char expected)
    {
        var blue = new EtcdAuthRecord
        {
            Keyspace = "blue", Enabled = isEnabled, Users = { new EtcdUserRecord { Name = user, Roles = { role } } },
        };
        var users = EtcdUsers.WithEtcdAuth(EtcdUsers.State.EtcdAuth.Append(blue));
        var state = new SecurityState(new KvStoreServerOptions { Tls = TlsMode.Required }, users) { Map = Map };

        Assert.Equal(expected, LetterOf(state, new(CallerKind.Certificate, "root", ""), "Backup/ReadRange"));
        Assert.Equal('D', LetterOf(state, new(CallerKind.Certificate, "ann", ""), "Backup/ReadRange"));
    }

    [Fact]
    public void Only_a_nested_call_is_audited_by_the_node_that_it_was_relayed_to()
    {
        var etcdCaller = EtcdUser("ann") with { UsesEtcdApi = true };
        Assert.True(RequestOf("Kv/Get", etcdCaller).IsRelayedUnchecked);
        Assert.False(RequestOf("Kv/Get", EtcdUser("ann")).IsRelayedUnchecked);
        Assert.False(RequestOf("etcdserverpb.Maintenance/Defragment", etcdCaller).IsRelayedUnchecked);
    }

    [Fact]
    public void A_token_of_an_old_password_does_not_reveal_the_revision()
    {
        Assert.True(Authorizer.MayInspect(AllUsers, Token, "default"));
        Assert.False(Authorizer.MayInspect(AllUsers, Token with { Stamp = 1 }, "default"));
    }

    private static Caller EtcdUser(string name) =>
        new(CallerKind.EtcdUser, $"etcd/{name}", "") { Keyspace = "etcd", EtcdName = name };

    private static Caller External(string subject, string claims = "{}") => Caller.Of(
        TokenVerifier.VerifyAsync(Issuer.Sign(subject, claims), AllUsers, Now.AddMinutes(-1)).Result.Token!, "");

    private static SecurityState StateOf(SecurityMode mode)
    {
        var (tls, users) = mode switch
        {
            SecurityMode.Open => (TlsMode.Off, UserTable.Empty),
            SecurityMode.EtcdUsers => (TlsMode.Off, EtcdUsers),
            SecurityMode.Certificates => (TlsMode.Required, UserTable.Empty),
            SecurityMode.EtcdRoot => (TlsMode.Required, EtcdUsers),
            _ => (TlsMode.Required, AllUsers),
        };
        return new SecurityState(new KvStoreServerOptions { Tls = tls }, users) { Map = Map, Now = Now };
    }

    /// <param name="call">SERVICE/METHOD, followed by a keyspace if the call reads a key.</param>
    private static AccessRequest RequestOf(string call, Caller caller)
    {
        var words = call.Split('/', ' ');
        var name = words[0].Contains('.') ? $"/{words[0]}/{words[1]}" : $"/kvstore.v1.{words[0]}/{words[1]}";
        var access = MethodTable.Find(name)?.AccessRequestOf(caller) ?? new AccessRequest(call, Scope.Denied);
        if (words is [_, _, var keyspace]) new KeyAccessBuilder(access, keyspace).Get("k"u8.ToArray());
        return access;
    }

    private static char LetterOf(SecurityState state, Caller caller, string call) =>
        Authorizer.Refusal(state, caller, RequestOf(call, caller))?.Code switch
        {
            null => '+',
            NodeErrorCode.PermissionDenied => 'D',
            NodeErrorCode.Unauthenticated => 'A',
            NodeErrorCode.TokenExpired => 'T',
            NodeErrorCode.Unavailable => 'U',
            _ => '?',
        };
}
