using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Protocol;
using KvStore.Protocol.Tls;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>
/// Two nodes with TLS and default expiry settings. A test ages the cluster by advancing the clocks of the nodes and
/// their clients together. Certificates are valid for an hour, and are renewed by replacing their files.
/// </summary>
internal sealed class AgeingCluster : IAsyncDisposable
{
    public const string Password = "open sesame";
    private static readonly TimeSpan CertificateLife = TimeSpan.FromHours(1);

    private readonly SingleNode[] _homes = [new(), new()];
    private readonly TestAuthority _authority = new();
    private readonly AgeingClock _nodeClock = new();
    private readonly ClientClock _clientClock = new();
    private readonly List<KvClient> _clients = [];
    private readonly List<IDisposable> _opened = [];
    private DateTimeOffset _renewalDue;
    private string _certificate = "";

    public async Task StartAsync()
    {
        var founders = SingleNode.FoundersOf(_homes);
        foreach (var (i, home) in _homes.Index())
            home.Options = _authority.Secure(home.Options with
            {
                NodeId = (ulong)i + 1, Founders = founders, ReplicasPerGroup = 1, HeartbeatMilliseconds = 50,
                ElectionTimeoutMinMilliseconds = 1000, ElectionTimeoutMaxMilliseconds = 1500,
                // Balancing would add groups, whose first elections would coincide with the jumps of the clock.
                BalanceNewCluster = false,
            }, TlsMode.Required);
        RenewCertificates();
        foreach (var home in _homes) (home.Host.Clock, home.Host.WallClock) = (_nodeClock, _nodeClock);
        await Task.WhenAll(_homes.Select(home => home.InitializeAsync()));
        await using var root = CreateClient(password: null);
        await root.Cluster.UpgradeAsync();
        await root.Users.InitializeAsync("root", Password);
        _clients.Clear();
    }

    /// <summary>
    /// Creates a client for the user root, which connects on first use. The client signs in with the password, or uses
    /// root's certificate if the password is null.
    /// </summary>
    public KvClient CreateClient(string? password)
    {
        var options = _authority.ClientOptions(password is null ? _certificate : null);
        if (password is not null) (options.User, options.Password) = ("root", password);
        (options.TimeProvider, options.Timeout, options.ConnectTimeout) =
            (_clientClock, Patiently.Limit, Patiently.Limit);
        _clients.Add(new KvClient(_homes[0].Options.ClientAddress, options));
        return _clients[^1];
    }

    /// <summary>Opens a channel with a certificate that is never renewed. It connects with its first call.</summary>
    public GrpcChannel DialWithExpiringCertificate()
    {
        var file = _authority.Make($"expiring-{_opened.Count}", "kvstore://test/client/root",
            until: _nodeClock.GetUtcNow() + CertificateLife);
        var source = new CredentialSource(new(_authority.File, file, TestAuthority.KeyOf(file)), CredentialUse.Client,
            _ => null, NullLogger.Instance);
        var channel = NodeChannel.Open($"https://{_homes[0].Options.ClientAddress}", tls: new ClientTls(source));
        _opened.AddRange([channel, source]);
        return channel;
    }

    /// <param name="time">At most half an hour, so that certificates are renewed before they expire.</param>
    public void Advance(TimeSpan time)
    {
        if (_nodeClock.GetUtcNow() >= _renewalDue) RenewCertificates();
        _nodeClock.Advance(time);
        _clientClock.Advance(time);
        Assert.All(_homes, home => Assert.True(home.Server.Tls!.Ends > _nodeClock.GetUtcNow()));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients) await client.DisposeAsync();
        foreach (var opened in _opened) opened.Dispose();
        foreach (var home in _homes) await home.CrashAsync();
        foreach (var home in _homes) await home.DisposeAsync();
        _authority.Dispose();
    }

    private void RenewCertificates()
    {
        var now = _nodeClock.GetUtcNow();
        _renewalDue = now + CertificateLife / 2;
        foreach (var node in (int[])[1, 2])
            _authority.Make($"node-{node}", $"kvstore://test/node/{node}", until: now + CertificateLife);
        _certificate = _authority.Make("root", "kvstore://test/client/root", until: now + CertificateLife);
        // Check the certificate files twice, because they are reloaded only after two consecutive checks have found the
        // same content.
        for (var check = 0; check < 2; check++)
        {
            foreach (var home in _homes) home.Server?.Tls!.PollFiles();
            foreach (var client in _clients) client.Credentials!.PollFiles();
        }
    }
}
