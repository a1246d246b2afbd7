using System.Text.Json;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>Placement policies on real nodes.</summary>
public sealed class PlaceCommandTests
{
    private static readonly KvPlacement InEurope = new() { LeaderRegions = ["eu"], Replicas = 1 };

    [Fact]
    public async Task A_policy_is_set_awaited_shown_cleared_and_reported_when_violated()
    {
        await using var cluster = await StartAsync("eu", "us", "ap");
        await cluster.Client.Keyspaces.CreateAsync("orders");
        await cluster.Client.Keyspace("orders").PutAsync("a", "1");

        Assert.Equal("orders us none 1 ap met ",
            await PlaceAsync("--leader-region us --replicas 1 --read-regions ap --wait"));
        var map = await cluster.Client.Cluster.MapAsync();
        var group = map.Groups.Single(each => each.Id == map.Ranges.Single(range => range.Keyspace == "orders").Group);
        Assert.Equal([(2UL, false), (3UL, true)], group.Replicas.Select(each => (each.Node, each.IsReadReplica)));
        Assert.Equal(1, group.DesiredVoters);
        Assert.Equal("orders us none 1 ap met ", await PlaceAsync(""));
        Assert.Contains("only a read replica",
            (await CliRun.OfAsync(["transfer", $"{group.Id}", "3"], cluster.Endpoints[0])).Error);
        Assert.Equal("orders  none   none ", await PlaceAsync("--clear"));
        await cluster.Client.Keyspace("orders").PutAsync("a", "2");

        await PlaceAsync("--leader-region us --survive region --wait");
        var weakening =
            await CliRun.OfAsync(["keyspace", "place", "orders", "--leader-region", "eu"], cluster.Endpoints[0]);
        Assert.Contains("has --survive region, which this command would drop", weakening.Error);
        await cluster.Nodes[1].StopAsync();
        Assert.Contains("the placement policy of 'orders' is not met",
            (await CliRun.OfAsync(["cluster", "status"], cluster.Endpoints[0])).Error);

        async Task<string> PlaceAsync(string options)
        {
            var run = await CliRun.OfAsync(
                $"keyspace place orders {options} --output json --timeout 60s".Split(' ',
                    StringSplitOptions.RemoveEmptyEntries), cluster.Endpoints[0]);
            Assert.True(run.ExitCode == 0, run.Error);
            return string.Join(' ',
                JsonSerializer.Deserialize<JsonElement>(run.Output).EnumerateObject().Select(cell => cell.Value));
        }
    }

    [Fact]
    public async Task A_restore_keeps_the_policies_that_the_target_can_meet()
    {
        var directory = Directory.CreateTempSubdirectory("kvstore-placement-").FullName;
        try
        {
            await using var source = await StartAsync("eu");
            await source.Client.Keyspaces.CreateAsync("orders");
            Assert.Equal(InEurope, (await source.Client.Keyspaces.PlaceAsync("orders", InEurope)).Placement);
            using var store = new KvBackupStore(directory);
            await store.CreateBackupAsync(source.Client);

            Assert.Equal(InEurope, await RestoreAsync("eu"));
            Assert.Null(await RestoreAsync("us"));

            async Task<KvPlacement?> RestoreAsync(string region)
            {
                await using var target = await StartAsync(region);
                await store.RestoreAsync(target.Client);
                return (await target.Client.Cluster.MapAsync()).Keyspaces.Single(k => k.Name == "orders").Placement;
            }
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private static Task<KvTestCluster> StartAsync(params string[] regions) => KvTestCluster.StartAsync(new()
    {
        Nodes = regions.Length,
        ConfigureNode = options => options with
        {
            Founders = [.. options.Founders.Select((founder, i) => founder with { Region = regions[i] })],
        },
    });
}
