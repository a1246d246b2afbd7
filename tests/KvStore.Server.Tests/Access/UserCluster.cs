using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Server.Configuration;
using KvStore.Storage.FileSystem;

namespace KvStore.Server.Tests.Access;

/// <summary>
/// Two nodes that require TLS. Each data group is on one node, so that the other node forwards its calls. The
/// administrator is "root".
/// </summary>
public sealed class UserCluster : IAsyncLifetime
{
    public const string Password = "open sesame";
    private readonly List<IDisposable> _opened = [];

    public SingleNode[] Homes { get; } = [new(), new()];

    public KvStoreServer[] Servers { get; private set; } = [];

    public TestAuthority Authority { get; } = new();

    public KvClient Root { get; private set; } = null!;

    internal LineLog Log { get; } = new();

    internal ShiftedClock WallClock { get; } = new();

    public async Task InitializeAsync()
    {
        await StartAsync(TlsMode.Required);
        await Root.Users.InitializeAsync("root");
        // A node requires a client certificate until it has learned of the first user.
        await Patiently.UntilAsync(() => Servers.All(server => !server.Node!.Users.Last.IsEmpty), "all know the user");
    }

    /// <summary>Starts the cluster without users.</summary>
    public async Task StartAsync(TlsMode second)
    {
        var founders = SingleNode.FoundersOf(Homes);
        for (var i = 0; i < Homes.Length; i++)
            Homes[i].Options = Authority.Secure(Homes[i].Options with
            {
                NodeId = (ulong)i + 1, Founders = founders, ReplicasPerGroup = 1, ConsoleEnabled = true,
                // Balancing would add groups a few seconds after the start, in the middle of some test.
                BalanceNewCluster = false,
                // Long timeouts keep a busy machine from causing elections.
                HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 2000,
                ElectionTimeoutMaxMilliseconds = 2500,
            }, i == 0 ? TlsMode.Required : second);
        Servers = await Task.WhenAll(Homes.Select(StartServerAsync));
        Root = Connect(Authority.MakeClient("root"));
        await Root.Cluster.UpgradeAsync();
    }

    /// <summary>Restarts a node, and waits until it knows the users again.</summary>
    public async Task RestartAsync(int node)
    {
        var revision = Servers[node].Node!.Users.Last.State.Revision;
        await Servers[node].DisposeAsync();
        Servers[node] = await StartServerAsync(Homes[node]);
        await Patiently.UntilAsync(() => Servers[node].Node!.Users.Last.State.Revision >= revision, "users are known");
    }

    /// <summary>Adds a user with a role of the same name.</summary>
    /// <returns>The user's certificate.</returns>
    public async Task<string> AddAsync(string name, params KvPermission[] permissions)
    {
        await Root.Roles.AddAsync(name);
        foreach (var permission in permissions) await Root.Roles.GrantAsync(name, permission);
        await Root.Users.AddAsync(name, roles: [name]);
        return Authority.MakeClient(name);
    }

    public static KvPermission On(string prefix, KvAccess access = KvAccess.ReadWrite) =>
        new(access, KvRange.Prefix(prefix));

    public KvClient Connect(string? certificate, Action<KvClientOptions>? configure = null)
    {
        var options = Authority.ClientOptions(certificate);
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        configure?.Invoke(options);
        return Opened(new KvClient(Homes[0].Options.ClientAddress, options));
    }

    public KvClient SignIn(string name, string password = Password) =>
        Connect(null, options => (options.User, options.Password) = (name, password));

    /// <summary>Connects with plain gRPC, because the SDK would refuse to use an invalid certificate.</summary>
    public CallInvoker Dial(string? certificate, int node = 0) => Opened(
        GrpcChannel.ForAddress($"https://{Homes[node].Options.ClientAddress}",
            new GrpcChannelOptions { HttpClient = Http(certificate) })).CreateCallInvoker();

    public HttpClient Http(string? certificate) => Opened(new HttpClient(new SocketsHttpHandler
    {
        UseProxy = false,
        SslOptions = new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck,
                DisableCertificateDownloads = true,
                CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(Authority.File) },
            },
            ClientCertificateContext = certificate is null ? null : SslStreamCertificateContext.Create(
                X509Certificate2.CreateFromPemFile(certificate, TestAuthority.KeyOf(certificate)), null, offline: true),
        },
    }));

    public async Task DisposeAsync()
    {
        foreach (var opened in _opened) opened.Dispose();
        foreach (var server in Servers) await server.DisposeAsync();
        foreach (var home in Homes) await home.DisposeAsync();
        Authority.Dispose();
    }

    internal sealed class ShiftedClock : TimeProvider
    {
        private long _ticks;

        public void Advance(TimeSpan time) => Interlocked.Add(ref _ticks, time.Ticks);

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddTicks(Interlocked.Read(ref _ticks));
    }

    private Task<KvStoreServer> StartServerAsync(SingleNode home) =>
        SingleNode.StartAsync(home.Options, FileSystems.ForThisPlatform(), Log, WallClock);

    private T Opened<T>(T opened) where T : IDisposable
    {
        _opened.Add(opened);
        return opened;
    }
}
