using System.Text;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Server.Tests.Access;

namespace KvStore.Server.Tests.Http;

/// <summary>The header KvStore-Leader. Of the two nodes, exactly one forwards each request.</summary>
public sealed class LeaderHintTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    private const string Accept = "KvStore-Accept-Leader: 1";

    [Fact]
    public async Task A_forwarded_request_names_its_range_if_it_asks_and_the_keyspace_spans_groups()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("hints");
        Assert.Empty(await HintsAsync([one, two], "GET", "keys/a"));
        await SplitAsync("hints", "m");

        Assert.Equal([("", "m")], await HintsAsync([one, two], "GET", "keys/a"));
        Assert.Equal([("m", "")], await HintsAsync([one, two], "PUT", "keys/x", "1"));
        Assert.Equal([("m", "")], await HintsAsync([one, two], "DELETE", "keys/x"));
        Assert.Equal([("m", "")],
            await HintsAsync([one, two], "POST", "transactions", """{"then": [{"get": {"key": "x"}}]}"""));
        Assert.Empty(await HintsAsync([one, two], "GET", "keys/a?consistency=stale"));
        foreach (var node in (ApiClient[])[one, two])
            Assert.False((await node.GetAsync("keys/a")).Headers.ContainsKey("KvStore-Leader"));
    }

    [Fact]
    public async Task The_bounds_lie_within_the_keys_that_the_caller_may_read()
    {
        await cluster.CreateKeyspaceAsync("private");
        await SplitAsync("private", "secret/ann");
        var user = await cluster.Users.AddAsync("hinted", UserCluster.On("own/") with { Keyspace = "private" },
            UserCluster.On("secret/", KvAccess.Write) with { Keyspace = "private" });
        ApiClient[] nodes = [cluster.Connect(user, 0, "private"), cluster.Connect(user, 1, "private")];

        Assert.Equal([("own/", "own0")], await HintsAsync(nodes, "PUT", "keys/own/a", "1"));
        Assert.Empty(await HintsAsync(nodes, "PUT", "keys/secret/bob", "1"));
    }

    [Fact]
    public async Task A_long_bound_is_shortened_towards_the_inside_of_its_range()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("long");
        var bound = new string('m', 3000);
        await SplitAsync("long", bound);

        Assert.Equal([("", bound[..512])], await HintsAsync([one, two], "GET", "keys/a"));
        Assert.Equal([(bound[..511] + "n", "")], await HintsAsync([one, two], "GET", "keys/x"));
        Assert.Empty(await HintsAsync([one, two], "GET", $"keys/{bound}"));
    }

    private async Task SplitAsync(string keyspace, string key)
    {
        var parts = await cluster.Sdk.Cluster.SplitRangeAsync(key, new KvSplitOptions { Keyspace = keyspace });
        await Patiently.UntilAsync(() => cluster.Users.Servers.All(server => parts.All(
            part => server.Node!.Map!.Ranges.Any(range => range.Id.Value == part.Id))), "both nodes know the split");
    }

    /// <summary>Asks both nodes, and returns the bounds of each hint, which must name the other node.</summary>
    private async Task<List<(string Start, string End)>> HintsAsync(ApiClient[] nodes, string method, string path,
        string? body = null)
    {
        List<(string, string)> hints = [];
        for (var node = 0; node < nodes.Length; node++)
        {
            var response = await nodes[node].SendAsync(method, path, body, Accept);
            if (response.Status >= 300) response.Expect(404, "KEY_NOT_FOUND");
            if (response.Headers.GetValueOrDefault("KvStore-Leader")?.Split(';') is not { } parts) continue;
            Assert.Equal(cluster.Users.Homes[1 - node].Options.ClientAddress, parts[0]);
            hints.Add((TextOf(parts[1]), TextOf(parts[2])));
        }
        return hints;

        static string TextOf(string hex) => Encoding.UTF8.GetString(Convert.FromHexString(hex));
    }
}
