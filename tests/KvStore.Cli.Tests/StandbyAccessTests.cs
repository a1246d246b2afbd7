using System.Security.Cryptography.X509Certificates;
using KvStore.Backup;
using KvStore.Backup.Clusters;
using KvStore.Backup.Standby;
using KvStore.Cli.Kubernetes;
using KvStore.Cli.Tests.Storages;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;

namespace KvStore.Cli.Tests;

/// <summary>Two real sites with TLS, whose issuers and revocations differ.</summary>
public sealed class StandbyAccessTests : IAsyncLifetime, IDisposable
{
    private readonly TestAuthority _authority = new();
    private readonly SingleNode _first = new(), _second = new();
    private readonly LineLog _log = new();
    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-sites-").FullName;
    private readonly CancellationTokenSource _stop = new();
    private KvBackupStore _store = null!;
    private KvClient _primary = null!, _standby = null!;
    private Task _running = Task.FromCanceled(new CancellationToken(canceled: true));

    public async Task InitializeAsync()
    {
        _second.Loggers = _log;
        var root = _authority.MakeClient(ChartUsers.Admin);
        (_primary, _standby) = (await StartAsync(_first), await StartAsync(_second));
        _store = new KvBackupStore(_backups);

        async Task<KvClient> StartAsync(SingleNode node)
        {
            node.Options = _authority.Secure(node.Options, TlsMode.Required);
            await node.InitializeAsync();
            return Connect(node, _authority.ClientOptions(root));
        }
    }

    public async Task DisposeAsync()
    {
        await StopAsync();
        await _primary.DisposeAsync();
        await _standby.DisposeAsync();
        await _first.DisposeAsync();
        await _second.DisposeAsync();
    }

    public void Dispose()
    {
        _store.Dispose();
        _log.Dispose();
        _stop.Dispose();
        _authority.Dispose();
        Directory.Delete(_backups, recursive: true);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Each_site_keeps_its_issuers_and_the_rules_are_copied()
    {
        var rule = new KvIssuerRule { Role = "admin", Claims = new Dictionary<string, string> { ["sub"] = "app" } };
        foreach (var site in (KvClient[])[_primary, _standby]) await site.Users.InitializeAsync(ChartUsers.Admin);
        var (foreign, early) = (await TrustAsync(_primary, "early", "a"), await TrustAsync(_standby, "early", "b"));
        foreach (var name in (string[])["late", "shared"]) await TrustAsync(_primary, name, "a");
        await FollowAsync();
        var late = await TrustAsync(_standby, "late", "b");
        await TrustAsync(_standby, "unused", "b");
        var shared = await TrustAsync(_primary, "shared", "a");
        foreach (var name in (string[])["early", "late", "shared"]) await _primary.Users.Issuers.GrantAsync(name, rule);

        await AssertEqualAsync();
        Assert.Equal(["early:app", "late:app", "shared:app"],
            await Task.WhenAll(SignInAsync(early), SignInAsync(late), SignInAsync(shared)));
        await Assert.ThrowsAnyAsync<KvException>(() => SignInAsync(foreign));
        await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => _standby.Users.Issuers.GrantAsync("unused", rule));
        await _primary.Users.Issuers.RemoveAsync("late");
        await AssertEqualAsync();
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => SignInAsync(late));

        await StopAsync();
        await TrustAsync(_primary, "shared", "a");
        await _primary.Users.Issuers.RevokeAsync("early", rule);
        Assert.Equal(["issuer 'early' differs", "issuer 'shared' differs"], await CompareAsync());
    }

    [Fact]
    public async Task Audiences_are_copied_and_compared_unless_the_issuer_belongs_to_the_standby()
    {
        foreach (var site in (KvClient[])[_primary, _standby]) await site.Users.InitializeAsync(ChartUsers.Admin);
        var keys = new TestIssuer("").KeySet;
        await TrustWithAsync(_standby, "own", "b", acceptsClientId: false);
        foreach (var name in (string[])["copied", "own"]) await TrustWithAsync(_primary, name, "a", true);

        await FollowAsync();
        Assert.Equal([("a", true), ("b", false)], (await _standby.Users.Issuers.ListAsync())
            .Select(issuer => (issuer.OtherAudiences.Single(), issuer.AcceptsClientId)));
        await StopAsync();
        await TrustWithAsync(_primary, "copied", "c", acceptsClientId: true);
        Assert.Equal(["issuer 'copied' differs"], await CompareAsync());

        Task TrustWithAsync(KvClient site, string name, string audience, bool acceptsClientId) =>
            site.Users.Issuers.TrustAsync(new()
            {
                Name = name, Url = name, Audience = TestIssuer.Audience, OtherAudiences = [audience], Keys = keys,
                AcceptsClientId = acceptsClientId,
            });
    }

    [Fact]
    public async Task An_undone_revocation_reaches_the_standby_which_keeps_its_own()
    {
        using var copied = X509CertificateLoader.LoadCertificateFromFile(_authority.MakeClient("copied"));
        using var own = X509CertificateLoader.LoadCertificateFromFile(_authority.MakeClient("own"));
        await _primary.Users.Revocations.AddAsync(copied);
        await FollowAsync();
        await _standby.Users.Revocations.AddAsync(own);
        await _primary.Users.Revocations.RemoveAsync(copied);

        await AssertEqualAsync();
        Assert.Equal("own", Assert.Single(await _standby.Users.Revocations.ListAsync()).Name);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_backup_and_the_follower_outlast_a_denial_by_the_object_store()
    {
        await using var bucket = new FakeBucket();
        await bucket.StartAsync();
        var (ofBackup, ofFollower) = (new FakeLogger(), new FakeLogger());
        _store.Dispose();
        _store = new KvBackupStore("s3://bucket/in", new()
        {
            Logger = ofBackup,
            S3Settings = name => name == "AWS_ENDPOINT_URL" ? bucket.Endpoint
                : name is "AWS_ACCESS_KEY_ID" or "AWS_SECRET_ACCESS_KEY" ? "example" : null,
        });
        await FollowAsync(ofFollower);

        bucket.Refusal = (403, "AccessDenied");
        await await Task.WhenAny(_running,
            Patiently.UntilAsync(() => HasDenial(ofBackup) && HasDenial(ofFollower), "both log the denial"));
        bucket.Refusal = null;
        await _primary.PutAsync("later", "1");

        await Patiently.UntilAsync(async () => await _standby.GetAsync("later", TwoSites.Stale) is not null,
            "the write arrives");
        await StopAsync();
    }

    [Fact]
    public async Task The_backup_user_of_the_chart_can_close_a_replaced_primary()
    {
        await ChartUsers.CreateAsync(_primary, default);
        await using var backup = Connect(_first, _authority.ClientOptions(_authority.MakeClient("backup")));

        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => new KvStandby(backup).CloseAsync());
        Assert.True(await backup.Cluster.Standby.CloseReplacedAsync("0123456789abcdef", generation: 1));

        var refusal = await Assert.ThrowsAnyAsync<KvException>(async () => await _primary.PutAsync("a", "1"));
        Assert.Equal(KvErrorReason.Standby, refusal.Reason);
    }

    [Fact]
    public async Task The_chart_can_add_its_issuer_before_the_follower_has_copied_any_user()
    {
        await FollowAsync();

        var refusal =
            await Assert.ThrowsAsync<KvPreconditionFailedException>(() => ChartUsers.CreateAsync(_standby, default));
        await TrustAsync(_standby, "kubernetes", "b");

        Assert.Equal(KvErrorReason.Standby, refusal.Reason);
        Assert.Equal(ChartUsers.Admin, Assert.Single(await _standby.Users.ListAsync()).Name);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_steps_of_the_follower_log_no_checkpoints()
    {
        await FollowAsync();

        await Patiently.UntilAsync(async () => (await _standby.Cluster.Standby.GetRoleAsync()).Step is var step
            && step > 3 + (ulong)_log.Lines.Count(line => line.StartsWith("Group 0: check", StringComparison.Ordinal)),
            "the steps outnumber the checkpoints");
    }

    private static KvClient Connect(SingleNode node, KvClientOptions options)
    {
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        return new KvClient(node.Options.ClientAddress, options);
    }

    /// <summary>Trusts an issuer with new fixed keys, so that no node contacts its URL.</summary>
    private static async Task<TestIssuer> TrustAsync(KvClient client, string name, string site)
    {
        var issuer = new TestIssuer($"https://{name}.{site}.test");
        await client.Users.Issuers.TrustAsync(
            new() { Name = name, Url = issuer.Url, Audience = TestIssuer.Audience, Keys = issuer.KeySet });
        return issuer;
    }

    private async Task<string> SignInAsync(TestIssuer issuer)
    {
        var options = _authority.ClientOptions(null);
        options.TokenProvider = _ => new(issuer.Sign("app"));
        await using var app = Connect(_second, options);
        return (await app.Users.WhoAmIAsync())!.Name;
    }

    private Task FollowAsync(ILogger? logger = null)
    {
        _running = Task.WhenAll(
            _store.RunContinuousBackupAsync(_primary, new() { Interval = TimeSpan.FromSeconds(0.5) }, _stop.Token),
            new KvStandby(_standby, logger).RunAsync(_store, null, _stop.Token));
        return AssertEqualAsync();
    }

    private async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _running);
    }

    private async Task AssertEqualAsync() =>
        Assert.Empty((await new KvStandby(_standby).VerifyAsync(_store, _primary, Patiently.Limit)).Examples);

    private async Task<List<string>> CompareAsync()
    {
        var position = StandbyPosition.Of(await _standby.Cluster.Standby.GetRoleAsync())!;
        var found = await DefinitionComparison.RunAsync(SiteOf(_primary), SiteOf(_standby), position, default);
        return found.ConvertAll(each => $"{each.Definition} {each.Description}");

        static Site SiteOf(KvClient client) => new(new ConnectedCluster(client), client.Cluster.Standby, null!);
    }

    private static bool HasDenial(FakeLogger log) =>
        log.Collector.GetSnapshot().Any(record => record.Message.Contains("denied access", StringComparison.Ordinal));
}
