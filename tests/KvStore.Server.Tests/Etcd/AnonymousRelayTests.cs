using KvStore.Server.Configuration;
using KvStore.Server.Tests.Access;

namespace KvStore.Server.Tests.Etcd;

/// <summary>A cluster that requires TLS and has no users accepts only callers with a certificate.</summary>
public sealed class AnonymousRelayTests : IAsyncLifetime
{
    private readonly UserCluster _cluster = new();

    /// <summary>
    /// A restarted node accepts connections without a client certificate until it learns that the cluster has no users,
    /// because a user might sign in with a password. Requests on such a connection must still be refused.
    /// </summary>
    [Fact]
    public async Task A_connection_from_before_the_node_caught_up_is_not_relayed_without_a_certificate()
    {
        var map = await _cluster.Root.Cluster.MapAsync();
        var group = map.Ranges.Single(range => range.Keyspace == "etcd").Group;
        var holder = (int)map.Groups.Single(each => each.Id == group).Replicas.Single().Node - 1;
        var (servers, relay) = (_cluster.Servers, _cluster.Homes[1 - holder].Options);
        foreach (var server in servers) await server.DisposeAsync();
        servers[1 - holder] = await SingleNode.LaunchAsync(relay);
        var anonymous = _cluster.Http(certificate: null);
        Assert.False(await IsReadyAsync());

        var restart = SingleNode.StartAsync(_cluster.Homes[holder].Options);
        // The probes also keep the connection from becoming idle.
        await Patiently.UntilAsync(IsReadyAsync, "the relaying node is ready");
        servers[holder] = await restart;
        var answer = "";
        await Patiently.UntilAsync(async () =>
        {
            using var put = new StringContent("""{"key":"YQ=="}""");
            using var response = await anonymous.PostAsync(new Uri($"https://{relay.ClientAddress}/v3/kv/put"), put);
            answer = await response.Content.ReadAsStringAsync();
            return response.StatusCode != System.Net.HttpStatusCode.ServiceUnavailable;
        }, "the node can check permissions");
        Assert.Contains("user name is empty", answer, StringComparison.Ordinal);

        async Task<bool> IsReadyAsync()
        {
            using var response = await anonymous.GetAsync(new Uri($"https://{relay.ClientAddress}/readyz"));
            return response.IsSuccessStatusCode;
        }
    }

    public Task InitializeAsync() => _cluster.StartAsync(TlsMode.Required);

    public Task DisposeAsync() => _cluster.DisposeAsync();
}
