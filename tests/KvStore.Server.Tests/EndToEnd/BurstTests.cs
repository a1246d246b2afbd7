using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Tests;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>A simulation cannot show that periodic work crowds out commits, because its CPU time is free.</summary>
/// <remarks>It runs alone, because the burst occupies the thread pool that all tests share.</remarks>
[Collection(nameof(BurstTests))]
[CollectionDefinition(nameof(BurstTests), DisableParallelization = true)]
public sealed class BurstTests
{
    private const int Groups = 4;

    private static readonly int Inserts = TestSize.Of(2500, 9000);

    [Fact]
    [Trait("Category", "Long")]
    public async Task Thousands_of_indexed_inserts_at_once_all_commit_and_leave_no_key_locked()
    {
        await using var nodes = await SomeNodes.StartAsync(1, 1);
        await using var client = KvClient.Create(nodes.Endpoints,
            new KvClientOptions { Transport = KvTransport.Unary, Timeout = 3 * Patiently.Limit });
        await client.Keyspaces.CreateAsync("app");
        var app = client.Keyspace("app");
        await app.Indexes.CreateAsync(new("user/", "email", new KvIndexField("/email")) { IsUnique = true });
        var home = (await client.Cluster.MapAsync()).Ranges.Single(range => range.Keyspace == "app").Group;
        for (var part = 1UL; part < Groups; part++)
            await client.Cluster.SplitRangeAsync($"user/{part}",
                new KvSplitOptions { Keyspace = "app", TargetGroup = (home + part - 1) % Groups + 1 });

        await Task.WhenAll(Enumerable.Range(0, Inserts).Select(
            async i => await app.PutAsync($"user/{i % Groups}/{i}", $$"""{"email":"{{i}}"}""")));

        await Patiently.UntilAsync(
            () => nodes.Server(1).Node!.Status().Replicas.All(replica => replica.PreparedParts == 0),
            "no key is locked");
        await using var lease = await client.Leases.GrantAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(Inserts, await app.CountAsync(KvRange.Prefix("user/")));
    }
}
