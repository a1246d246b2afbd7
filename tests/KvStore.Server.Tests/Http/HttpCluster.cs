using KvStore.Client;
using KvStore.Server.Tests.Access;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Http;

/// <summary>Two secured nodes with one replica per group, so that each node must forward some requests.</summary>
public sealed class HttpCluster : IAsyncLifetime
{
    private string _root = "";

    public UserCluster Users { get; } = new();

    public KvClient Sdk => Users.Root;

    public async Task InitializeAsync()
    {
        await Users.InitializeAsync();
        _root = Users.Authority.MakeClient("root");
        await Patiently.UntilAsync(
            () => Users.Servers.All(server => server.Node!.Map!.ClusterVersion == ClusterVersions.Newest), "upgraded");
    }

    public Task DisposeAsync() => Users.DisposeAsync();

    internal ApiClient Connect(string? certificate, int node = 0, string keyspace = "default") =>
        new(Users.Http(certificate), $"https://{Users.Homes[node].Options.ClientAddress}", keyspace);

    /// <summary>Creates a keyspace, and returns a client for each of the two nodes. Both clients act as root.</summary>
    internal async Task<(ApiClient One, ApiClient Two)> CreateKeyspaceAsync(string name)
    {
        await Sdk.Keyspaces.CreateAsync(name);
        await Patiently.UntilAsync(
            () => Users.Servers.All(server => server.Node!.Map!.FindKeyspace(name) is not null), "created");
        return (Connect(_root, 0, name), Connect(_root, 1, name));
    }

    /// <summary>Splits a keyspace at a key, and then moves the upper part to yet another group.</summary>
    internal async Task SplitAndMoveAsync(string keyspace, string key)
    {
        var parts = await Sdk.Cluster.SplitRangeAsync(key, new KvSplitOptions { Keyspace = keyspace });
        var upper = parts.Single(part => part.Keys.Start == key);
        var groups = (await Sdk.Cluster.MapAsync()).Ranges.Where(range => range.Keyspace == "default");
        await Sdk.Cluster.MoveRangeAsync(upper.Id, groups.First(range => range.Group != upper.Group).Group);
    }
}
