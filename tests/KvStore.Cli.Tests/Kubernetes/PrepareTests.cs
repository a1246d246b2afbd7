using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using KvStore.Cli.Kubernetes;

namespace KvStore.Cli.Tests.Kubernetes;

/// <summary>
/// Tests the secrets that are prepared for the chart's pods before they start. These tests run no node.
/// </summary>
public sealed class PrepareTests : IDisposable
{
    private readonly FakeKubernetes _kubernetes = new();

    private HelmRelease Release => _kubernetes.Release;

    public void Dispose() => _kubernetes.Dispose();

    [Fact]
    public async Task The_token_and_the_keys_are_generated_once()
    {
        await _kubernetes.PrepareAsync(3);
        using var other = new FakeKubernetes();
        await other.PrepareAsync(3);
        Assert.NotEqual(other.Secret("kv-cluster")["KVSTORE_Token"], _kubernetes.Secret("kv-cluster")["KVSTORE_Token"]);

        _kubernetes.Changes.Clear();
        await _kubernetes.PrepareAsync(3);
        Assert.Empty(_kubernetes.Changes);
    }

    [Fact]
    public async Task The_initial_members_follow_the_client_addresses_that_their_pods_advertise()
    {
        await _kubernetes.PrepareAsync(3);
        Assert.Equal("kv-2.shop.svc:7101", _kubernetes.Secret("kv-cluster")["KVSTORE_Founders__1__ClientAddress"]);
        _kubernetes.Release = Release with { QualifiesAddresses = true };
        await _kubernetes.PrepareAsync(3);
        var record = _kubernetes.Secret("kv-cluster");
        Assert.Equal(("kv-2.shop.svc.cluster.local:7101", "kv-2.shop.svc:7201"),
            (record["KVSTORE_Founders__1__ClientAddress"], record["KVSTORE_Founders__1__PeerAddress"]));
    }

    [Fact]
    public async Task The_secret_of_a_node_holds_only_its_own_key()
    {
        await _kubernetes.PrepareAsync(3);
        var secret = _kubernetes.Secret("kv-2-tls");
        using var certificate = X509Certificate2.CreateFromPem(secret["tls.crt"], secret["tls.key"]);
        Assert.Contains("kvstore://kv-shop/node/2", certificate.ToString(verbose: true), StringComparison.Ordinal);
        Assert.True(certificate.MatchesHostname("kv-2.shop.svc") && certificate.MatchesHostname("kv.shop"));
        Assert.False(certificate.MatchesHostname("kv-1.shop.svc"));
        Assert.Single(secret.Values, value => value.Contains("PRIVATE KEY", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Certificates_are_renewed_in_the_last_third_of_their_life()
    {
        await _kubernetes.PrepareAsync(3);
        var (authority, before) = (_kubernetes.Secret("kv-ca"), _kubernetes.Secret("kv-client-app"));
        await _kubernetes.Hooks.RenewAsync(["app"], _kubernetes.Publisher(new Later(200)), CancellationToken.None);
        Assert.Equal(before, _kubernetes.Secret("kv-client-app"));

        _kubernetes.Changes.Clear();
        await _kubernetes.Hooks.RenewAsync(["app"], _kubernetes.Publisher(new Later(250)), CancellationToken.None);
        Assert.Equal(3 + 4, _kubernetes.Changes.Count);
        Assert.NotEqual(before["tls.key"], _kubernetes.Secret("kv-client-app")["tls.key"]);
        Assert.Equal(authority, _kubernetes.Secret("kv-ca"));
    }

    [Theory]
    [InlineData("kv-cluster", "data-kv-1-0 belongs to an existing cluster")]
    [InlineData("kv-ca", "would not trust a new CA")]
    public async Task A_deleted_secret_is_not_generated_again(string secret, string message)
    {
        await _kubernetes.PrepareAsync(3);
        _kubernetes.AddVolumeClaim(1);
        _kubernetes.Objects.Remove($"{Release.Secrets}/{secret}");
        _kubernetes.Changes.Clear();
        await RefusedAsync(message, _kubernetes.PrepareAsync(3));
        Assert.Empty(_kubernetes.Changes);
    }

    [Fact]
    public async Task A_cluster_cannot_change_its_kind_of_issuer()
    {
        await _kubernetes.PrepareAsync(3);
        await RefusedAsync("come from 'job'",
            _kubernetes.Hooks.PrepareAsync(3, null, [], _kubernetes.Publisher() with { Issuer = CertManager() },
                CancellationToken.None));
    }

    [Fact]
    public async Task Cert_manager_is_asked_for_a_certificate_with_the_node_id_and_must_provide_its_CA()
    {
        var certificate = Release.NodeCertificate(ordinal: 4, id: 6);
        var secret = await Secret.ReadAsync(_kubernetes.Api, Release, "kv-4-tls.issued", CancellationToken.None);
        secret["tls.crt"] = "issued";
        await secret.SaveAsync(CancellationToken.None);
        var publisher = _kubernetes.Publisher() with { Issuer = CertManager() };
        await RefusedAsync("has stored no ca.crt", publisher.PublishAsync([certificate], CancellationToken.None));
        var spec = _kubernetes.Objects[$"{Release.Certificates}/kv-4-tls"]["spec"]!;
        Assert.Equal("kvstore://kv-shop/node/6", (string?)spec["uris"]![0]);

        secret["ca.crt"] = "trusted";
        await secret.SaveAsync(CancellationToken.None);
        _kubernetes.Changes.Clear();
        await publisher.PublishAsync([certificate], CancellationToken.None);
        Assert.Equal([$"POST {Release.Secrets}"], _kubernetes.Changes);
        await CertManager().DeleteAsync(certificate, CancellationToken.None);
        Assert.Empty(_kubernetes.Objects);
    }

    [Fact]
    public async Task A_job_with_the_permissions_of_the_previous_chart_changes_no_certificate()
    {
        var stored = Release.NewObject("cert-manager.io/v1", "Certificate", "kv-1-tls");
        stored["spec"] = new JsonObject { ["secretName"] = "kv-1-tls" };
        await _kubernetes.Api.SaveAsync(Release.Certificates, stored, CancellationToken.None);
        _kubernetes.Changes.Clear();
        _kubernetes.Failure = request =>
            request.EndsWith(".issued", StringComparison.Ordinal) ? HttpStatusCode.Forbidden : null;
        var publisher = _kubernetes.Publisher() with { Issuer = CertManager() };
        await RefusedAsync("Forbidden",
            publisher.PublishAsync([Release.NodeCertificate(ordinal: 1, id: 1)], CancellationToken.None));
        Assert.Empty(_kubernetes.Changes);
    }

    [Theory]
    [InlineData("1024Gi", "")]
    [InlineData("1T", "DELETE kv-1")]
    [InlineData("2Ti", "PUT data-kv-1-0, DELETE kv-1")]
    public async Task Another_size_replaces_the_StatefulSet_and_only_grows_the_claim(string size, string changes)
    {
        await _kubernetes.PrepareAsync(3);
        _kubernetes.SetPod(1, "new", isReady: true);
        _kubernetes.AddVolumeClaim(1);
        _kubernetes.Changes.Clear();
        await _kubernetes.PrepareAsync(3, size);
        Assert.Equal(changes,
            string.Join(", ", _kubernetes.Changes.Select(each => $"{each.Split(' ')[0]} {each.Split('/')[^1]}")));
    }

    [Theory]
    [InlineData("40Gi", true)]
    [InlineData("20Gi", false)]
    public async Task A_volume_grows_to_the_size_of_two_others_and_a_refusal_is_only_logged(string third, bool grows)
    {
        foreach (var (index, size) in new[] { "20Gi", "1Ti", third }.Index())
            _kubernetes.AddVolumeClaim(index + 1, size);
        _kubernetes.Failure = request =>
            request.StartsWith("PUT", StringComparison.Ordinal) ? HttpStatusCode.Forbidden : null;
        await new NodeVolumes(_kubernetes.Api, Release, _kubernetes.Log).MatchOthersAsync("kv-1-0", default);
        Assert.Equal(grows, _kubernetes.Log.ToString().Contains("kv-1-0 keeps its size", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_node_starts_although_the_API_server_does_not_respond()
    {
        _kubernetes.BeforeRequest = _ => new TaskCompletionSource().Task;
        var volumes = new NodeVolumes(_kubernetes.Api, Release, _kubernetes.Log) { MatchTimeout = TimeSpan.Zero };
        await volumes.MatchOthersAsync("kv-1-0", CancellationToken.None);
        Assert.Contains("does not respond", _kubernetes.Log.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unavailable_API_server_is_retried_and_a_refusal_is_not()
    {
        var calls = 0;
        _kubernetes.Failure = _ => ++calls < 3 ? HttpStatusCode.ServiceUnavailable : HttpStatusCode.Forbidden;
        var error = await Assert.ThrowsAsync<CommandException>(() => _kubernetes.PrepareAsync(3));
        Assert.Equal((3, ExitCode.Permission), (calls, error.Code));
        Assert.EndsWith("secrets/kv-cluster failed: Forbidden", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Long_names_give_distinct_valid_cluster_names()
    {
        var (one, other) = (new HelmRelease("kv", new string('a', 62) + "b"), new HelmRelease("kv", new('a', 63)));
        Assert.Equal(63, one.ClusterName.Length);
        Assert.NotEqual(one.ClusterName, other.ClusterName);
    }

    [Fact]
    public async Task The_zone_comes_from_the_label_of_the_machine()
    {
        _kubernetes.Objects["/api/v1/nodes/m"] = JsonNode.Parse("""{ "metadata": { "labels": { "zone": "b" } } }""")!;
        var log = new StringWriter();
        Assert.Equal("""{"Zone":"b"}""", await PodLocation.SettingsAsync(_kubernetes.Api, "m",
            [("Zone", "zone"), ("Region", "region")], log, CancellationToken.None));
        Assert.Contains("m has no label region", log.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("locate kv-1-1 m file", 1, "each StatefulSet is one node")]
    [InlineData("roll kv", 2, "runs only in the pods of the Helm chart")]
    [InlineData("prepare kv --replicas 0", 2, "must be a positive integer")]
    [InlineData("prepare kv --replicas 3 --storage-size big", 2, "is not a valid size")]
    [InlineData("prepare kv --replicas 3 --issuer ca", 2, "expected GROUP/KIND/NAME")]
    public async Task Bad_input_names_its_cause(string command, int exitCode, string cause)
    {
        var run = await CliRun.OfAsync(["kubernetes", .. command.Split(' ')]);
        Assert.Contains(cause, run.Error, StringComparison.Ordinal);
        Assert.Equal(exitCode, run.ExitCode);
    }

    private CertManagerIssuer CertManager() =>
        new(_kubernetes.Api, Release, ("cert-manager.io", "Issuer", "ca"), TimeProvider.System, TextWriter.Null);

    private static async Task RefusedAsync(string message, Task work) => Assert.Contains(message,
        (await Assert.ThrowsAsync<CommandException>(() => work)).Message, StringComparison.Ordinal);

    private sealed class Later(int days) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddDays(days);
    }
}
