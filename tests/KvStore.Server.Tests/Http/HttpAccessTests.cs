using System.Text.Json.Nodes;
using KvStore.Client.Diagnostics;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Access;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Http;

/// <summary>How a node identifies, audits, limits and measures the callers of the HTTP API.</summary>
public sealed class HttpAccessTests : IAsyncLifetime
{
    private readonly UserCluster _cluster = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_idempotency_key_is_the_same_on_a_node_that_does_not_require_TLS_yet()
    {
        await _cluster.StartAsync(second: TlsMode.Optional);
        await Patiently.UntilAsync(
            () => _cluster.Servers.All(each => each.Node!.Map!.ClusterVersion == ClusterVersions.Newest), "upgraded");
        var certificate = _cluster.Authority.MakeClient("app");

        var first = await Connect(certificate, 0).PutAsync("a", "1", "Idempotency-Key: k");
        var second = await Connect(certificate, 1).PutAsync("a", "1", "Idempotency-Key: k");
        Assert.Equal(first.Headers["ETag"], second.Headers["ETag"]);
    }

    [Fact]
    public async Task Requests_are_audited_measured_and_throttled_as_their_user()
    {
        await _cluster.InitializeAsync();
        var app = Connect(await _cluster.AddAsync("app", UserCluster.On("app/")), 0);
        var options = _cluster.Homes[0].Options;
        _cluster.Servers[0].Change(options with { AuditPrefixes = "app/" });
        await app.PutAsync("app/a", "1");
        (await app.GetAsync("keys?prefix=app/")).Expect(200);
        (await app.GetAsync("keys/foreign")).Expect(403);

        Assert.Equal(["app put app/a", "app scan app/"], Audited("data"));
        Assert.Equal(["app get foreign"], Audited("refused"));
        var top = await _cluster.Root.Cluster.Diagnostics.TopAsync(
            new KvTopOptions { Prefix = "app/", Window = TimeSpan.FromSeconds(30) });
        Assert.Equal(("app", "127.0.0.1"), (Assert.Single(top.Users).Name, Assert.Single(top.Clients).Name));
        var metrics = await _cluster.Http(_cluster.Authority.MakeClient("root"))
            .GetStringAsync(new Uri($"https://{options.HttpAddress}/metrics"));
        Assert.Contains("""kvstore_operation_errors_total{operation="get",code="PERMISSION_DENIED"} 1""", metrics,
            StringComparison.Ordinal);

        // After one large value, the user stays throttled for longer than the test runs.
        _cluster.Servers[0].Change(options with { SharesOfUsers = "app=0/500" });
        await app.PutAsync("app/a", new string('x', 1_000_000));
        foreach (var path in (string[])["keys/app/a", "keys?prefix=app/", "watch?prefix=app/"])
            Assert.NotNull((await app.GetAsync(path)).Expect(429)["retryAfterMs"]);

        IEnumerable<string> Audited(string kind) =>
            File.ReadLines(Path.Combine(options.DataDirectory, "audit", $"{kind}.jsonl"))
                .Select(text => JsonNode.Parse(text)!).Where(line => (string?)line["user"] == "app")
                .Select(line => $"{line["user"]} {line["keys"]?[0]?["operation"]} {line["keys"]?[0]?["key"]}")
                .Distinct();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_admitted_list_or_console_page_may_exceed_the_rate_limit()
    {
        await _cluster.InitializeAsync();
        var (root, options) = (_cluster.Authority.MakeClient("root"), _cluster.Homes[0].Options);
        foreach (var folder in "abc") await _cluster.Root.PutAsync($"app/{folder}/1", new string('x', 400_000));
        await using var held = await _cluster.Root.Locks.AcquireAsync(
            "lock", new() { TimeToLive = TimeSpan.FromHours(1), Value = new string('x', 1000) });

        // With one byte per second, the first step of each request uses up the quota for longer than the test runs.
        _cluster.Servers[0].Change(options with { SharesOfUsers = "root=0/1" });
        var list = (await Connect(root, 0).GetAsync("keys?prefix=app/&delimiter=/")).Expect(200);
        Assert.Equal(3, list.Json["prefixes"]!.AsArray().Count);
        (await Connect(root, 0).GetAsync("keys?prefix=app/&delimiter=/")).Expect(429);

        _cluster.Servers[0].Change(options with { SharesOfUsers = "root=0/2" });
        Assert.Equal((true, false), (await ShowLocksAsync(), await ShowLocksAsync()));

        async Task<bool> ShowLocksAsync()
        {
            using var json = new StringContent("{}", null, "application/json");
            using var page =
                await _cluster.Http(root).PostAsync(new Uri($"https://{options.HttpAddress}/console/api/locks"), json);
            return page.IsSuccessStatusCode;
        }
    }

    private ApiClient Connect(string certificate, int node) =>
        new(_cluster.Http(certificate), $"https://{_cluster.Homes[node].Options.ClientAddress}");
}
