using System.Text;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Etcd.Authentication;
using EtcdPermission = KvStore.Etcd.V3.Permission;
using LockClient = KvStore.Protocol.V1.Locking.Lock.LockClient;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>
/// A cluster with random tenants and permissions. All keys, values, range bounds, locks, jobs and indexes of the closed
/// tenants have <see cref="Mark.Secret"/>, and so have the keys and values of a tenant that visitors may only write.
/// </summary>
internal sealed class MarkedCluster : IAsyncDisposable
{
    public static readonly string[] Keyspaces = ["default", "shop", "etcd"];
    public static readonly string[] VisitorNames = ["user", "operator", "member"];

    private static readonly string Secret = Mark.Secret.ToString();

    private readonly Random _random;
    private readonly string _writeOnlyTenant;
    private CallInvoker _root = null!;

    public MarkedCluster(Random random)
    {
        _random = random;
        Tenants = [.. Enumerable.Range(0, 6).Select(number => $"{(char)random.Next('a', 'p')}{number}")];
        OwnTenant = Tenants[0];
        _writeOnlyTenant = Tenants[3];
        ClosedTenants = Tenants[4..];
    }

    public UserCluster Cluster { get; } = new();

    /// <summary>Each tenant has the keys under its name, and a queue, a scheduler and locks of that name.</summary>
    public string[] Tenants { get; }

    /// <summary>The tenant that every visitor may read and write.</summary>
    public string OwnTenant { get; }

    public string[] ClosedTenants { get; }

    /// <summary>All ranges that have existed, so that requests have both current and stale routes.</summary>
    public List<RangeDescriptor> PastRanges { get; } = [];

    public ulong[] Leases { get; private set; } = [];

    public List<Visitor> Visitors { get; } = [];

    /// <param name="hasOwnUsers">Whether the cluster has users besides those of the etcd keyspace.</param>
    public async Task StartAsync(bool hasOwnUsers)
    {
        foreach (var home in Cluster.Homes) home.Options = home.Options with { EtcdBcryptCost = 4 };
        await (hasOwnUsers ? Cluster.InitializeAsync() : Cluster.StartAsync(TlsMode.Required));
        _root = Cluster.Dial(Cluster.Authority.Make("root-raw", "kvstore://test/client/root"));
        await Cluster.Root.Keyspaces.CreateAsync("shop");

        await PlantKeysAsync();
        await PlantLocksAsync();
        await PlantJobsAsync();
        await PlantIndexesAsync();
        await PlantBoundsAsync();

        await AddEtcdUserAsync();
        if (hasOwnUsers) await AddUsersAsync();
        await Task.WhenAll(Cluster.Servers.Select(server => server.Node!.Users.ReadAsync(default).AsTask()));
    }

    /// <summary>Describes what no visitor may change: the accounts, and the keys of the closed tenants.</summary>
    public async Task<string> DescribeProtectedStateAsync()
    {
        var accounts = await Cluster.Servers[0].Node!.Users.ReadAsync(default);
        var text = new StringBuilder($"{accounts.State}\n");

        var node = Cluster.Connect(Cluster.Homes[0].Options.TlsCertificateFile);
        foreach (var keyspace in Keyspaces)
            foreach (var prefix in ClosedTenants.SelectMany(PrefixesOf))
                await foreach (var entry in node.Keyspace(keyspace).ScanAsync(KvRange.Prefix(prefix)))
                    text.AppendJoin(' ', keyspace, entry.Key, entry.ModRevision).AppendLine();
        return text.ToString();
    }

    public async ValueTask DisposeAsync() => await Cluster.DisposeAsync();

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static string[] PrefixesOf(string tenant) => [$"{tenant}/", $"queue/{tenant}/", $"scheduler/{tenant}/"];

    private bool IsSecret(string tenant) => tenant == _writeOnlyTenant || ClosedTenants.Contains(tenant);

    private string ValueOf(string tenant) => $$"""{"v":"{{(IsSecret(tenant) ? Mark.Secret : Mark.Permitted)}}"}""";

    /// <summary>Returns a random permission, or null for none.</summary>
    private KvAccess? AccessTo(string tenant) =>
        tenant == OwnTenant ? KvAccess.ReadWrite
        : tenant == _writeOnlyTenant ? KvAccess.Write
        : ClosedTenants.Contains(tenant) ? null
        : _random.GetItems<KvAccess?>([KvAccess.Read, KvAccess.Write, KvAccess.ReadWrite, null], 1)[0];

    private async Task PlantKeysAsync()
    {
        var leases = new Lease.LeaseClient(_root);
        var native = (await leases.GrantAsync(new() { TtlMs = 3_600_000, Keyspace = "system", NearKey = Bytes("l") }))
            .Lease;
        var ofEtcd = (await leases.GrantAsync(new() { TtlMs = 3_600_000, Keyspace = "etcd", InKeyspace = true })).Lease;
        Leases = [native, ofEtcd];

        foreach (var (keyspace, tenant) in Keyspaces.SelectMany(_ => Tenants, (name, tenant) => (name, tenant)))
        {
            var keys = Cluster.Root.Keyspace(keyspace);
            await keys.PutAsync($"{tenant}/plain", ValueOf(tenant));
            if (tenant == OwnTenant) await keys.PutAsync($"{tenant}/second-page", ValueOf(tenant));
            if (!IsSecret(tenant)) continue;

            var lease = new KvLeaseId(keyspace == "etcd" ? ofEtcd : native);
            await keys.PutAsync($"{tenant}/{Secret}/leased", ValueOf(tenant), new KvWriteOptions { Lease = lease });
        }
    }

    private async Task PlantLocksAsync()
    {
        var names = ClosedTenants.SelectMany(tenant => (string[])[tenant, $"{tenant}/lock", $"{tenant}/{Secret}"]);
        foreach (var name in names)
            await new LockClient(_root).AcquireAsync(new() { Name = name, Lease = Leases[0], Value = Bytes(Secret) });
    }

    private async Task PlantJobsAsync()
    {
        var http = Cluster.Http(Cluster.Authority.Make("root-http", "kvstore://test/client/root"));
        var keyspace = $"https://{Cluster.Homes[0].Options.ClientAddress}/v1/keyspaces/default";
        foreach (var name in ClosedTenants.Append(Secret))
        {
            using var payload = new StringContent(Secret);
            using var enqueued = await http.PutAsync(new Uri($"{keyspace}/queues/{name}/jobs/{Secret}"), payload);
            enqueued.EnsureSuccessStatusCode();

            using var schedule = new StringContent($$"""{"cron":"0 0 1 1 *","payload":"{{Secret}}"}""", Encoding.UTF8,
                "application/json");
            using var scheduled = await http.PutAsync(new Uri($"{keyspace}/schedulers/{name}/jobs/{Secret}"), schedule);
            scheduled.EnsureSuccessStatusCode();
        }
    }

    private async Task PlantIndexesAsync()
    {
        var closed = ClosedTenants[0];
        (string Prefix, string Name, string Pointer)[] definitions =
        [
            ($"{OwnTenant}/", OwnTenant, "/v"), ($"{closed}/", closed, "/v"), ($"{closed}/", Secret, $"/{Secret}"),
            ($"{closed}/{Secret}/", closed, "/v"),
        ];

        var indexes = new V1.Indexes.IndexesClient(_root);
        foreach (var (prefix, name, pointer) in definitions)
            await indexes.CreateAsync(new()
            {
                Definition = new()
                {
                    Index = new() { Keyspace = "shop", Prefix = Bytes(prefix), Name = name },
                    Fields = { new IndexField { Pointer = pointer } },
                },
            });
        await Patiently.UntilAsync(async () => (await indexes.ListAsync(new() { Keyspace = "shop" })).Indexes
            .All(index => index.State == IndexState.Ready), "the indexes are ready");
    }

    /// <summary>Splits at whole keys, as balancing may.</summary>
    private async Task PlantBoundsAsync()
    {
        var ranges = new V1.Ranges.RangesClient(_root);
        await NoteRangesAsync();

        await Cluster.Root.Cluster.SpreadPrefixAsync($"{ClosedTenants[0]}/");
        await Cluster.Root.Cluster.SpreadPrefixAsync($"{ClosedTenants[0]}/{Secret}/");
        var entries = PastRanges.First(range => range.Keyspace.Split(':').Contains(ClosedTenants[0]));
        (string Keyspace, string Key)[] bounds =
        [
            ("default", $"{ClosedTenants[0]}/{Secret}/leased"), ("shop", $"{OwnTenant}/q"), (entries.Keyspace, Secret),
            .. ClosedTenants.Select(tenant => ("shop", $"{tenant}/{Secret}/leased")),
        ];
        foreach (var (keyspace, key) in bounds)
        {
            var id = (ulong)PastRanges.Count;
            var split = new SplitRangeRequest { Keyspace = keyspace, Key = Bytes(key), RequestId = id };
            await Patiently.UntilAsync(async () => (await ranges.SplitAsync(split)).Done, "the range is split");
            await NoteRangesAsync();
        }

        async Task NoteRangesAsync() =>
            PastRanges.AddRange((await ranges.ListAsync(new())).Ranges.Select(status => status.Range));
    }

    private async Task AddEtcdUserAsync()
    {
        const string Name = "member";
        var auth = new AuthCaller(_root).Auth;
        await auth.RoleAddAsync(new() { Name = Name });
        foreach (var tenant in Tenants)
        {
            if (AccessTo(tenant) is not { } access) continue;
            var type = Enum.Parse<EtcdPermission.Types.Type>($"{access}", ignoreCase: true);
            await auth.RoleGrantPermissionAsync(new()
            {
                Name = Name,
                Perm = new() { PermType = type, Key = Bytes($"{tenant}/"), RangeEnd = Bytes($"{tenant}0") },
            });
        }
        foreach (var user in (string[])["root", Name])
        {
            await auth.UserAddAsync(new() { Name = user, Password = $"{user}-pw" });
            await auth.UserGrantRoleAsync(new() { User = user, Role = user });
        }
        await auth.AuthEnableAsync(new());

        var usesPassword = _random.Next(2) == 0;
        var certificate = Cluster.Authority.MakeClient(usesPassword ? "shared" : Name);
        var token = usesPassword ? (await new AuthCaller(Cluster.Dial(certificate)).SignInAsync(Name)).Token : null;
        Visitors.Add(new Visitor(Cluster, Name, certificate, token));
    }

    private async Task AddUsersAsync()
    {
        foreach (var name in (string[])["user", "operator"])
        {
            var certificate = await Cluster.AddAsync(name, [.. Tenants.SelectMany(PermissionsOn)]);
            Visitors.Add(new Visitor(Cluster, name, certificate) { OnlyReads = name == "operator" });

            var own = await new Lease.LeaseClient(Cluster.Dial(certificate))
                .GrantAsync(new() { TtlMs = 3_600_000, Keyspace = "system", NearKey = Bytes("l") });
            Leases = [.. Leases, own.Lease];
        }
        await Cluster.Root.Roles.GrantAsync("operator", KvAdmin.Cluster);
        if (_random.Next(2) == 0) await Cluster.Root.Roles.GrantAsync("user", KvAdmin.Metrics);

        var monitoring = Cluster.Homes.Select((_, node) =>
            new Monitoring.MonitoringClient(Cluster.Dial(Cluster.Homes[0].Options.TlsCertificateFile, node))).ToList();
        await Patiently.UntilAsync(async () =>
        {
            var reports = await Task.WhenAll(monitoring.Select(node => node.MetricsAsync(new()).ResponseAsync));
            return reports.SelectMany(report => report.Gauges).Any(gauge => gauge.Labels.ContainsKey("queue"));
        }, "the queues are measured");
    }

    private IEnumerable<KvPermission> PermissionsOn(string tenant)
    {
        if (AccessTo(tenant) is not { } access) return [];

        var keyspaces = _random.Next(2) == 0 ? Keyspaces : [KvPermission.AllKeyspaces];
        return PrefixesOf(tenant)
            .SelectMany(_ => keyspaces, (prefix, name) => new KvPermission(access, KvRange.Prefix(prefix), name))
            .Append(KvPermission.OnLocks(access, tenant))
            .Append(KvPermission.OnLocks(access, $"queue/{tenant}/"))
            .Append(KvPermission.OnLocks(access, $"scheduler/{tenant}/"));
    }
}
