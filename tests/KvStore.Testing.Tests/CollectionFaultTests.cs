using KvStore.Client;
using KvStore.Tests;
using static KvStore.Testing.Tests.EarlierPackage;
using static KvStore.Testing.Tests.Member;

namespace KvStore.Testing.Tests;

/// <summary>
/// Replaces client-side indexes under earlier writers and a node failure. The seed determines each writer's records,
/// but not how the writers interleave.
/// </summary>
public sealed class CollectionFaultTests
{
    private const int Members = 350, Writers = 3;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, TestSize.Of(1, 8))];

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Category", "Long")]
    public async Task AReplacementAdmitsNoDuplicateAndMissesNoRecord(int seed)
    {
        await using var cluster = await KvTestCluster.StartAsync(nodes: 3);
        var client = cluster.Client;
        var random = new Random(seed);
        await CreateAsync(client, [.. Enumerable.Range(0, Members).Select(id => new Member(id, $"{id}"))]);
        var records = (await client.Cluster.SplitRangeAsync("members/")).Single(part => part.Keys.Start == "members/");
        var map = await client.Cluster.MapAsync();
        await client.Cluster.MoveRangeAsync(records.Id, map.Groups.First(g => g.Id != 0 && g.Id != records.Group).Id);
        var members = Collection(client, ByEmail, ByCity);
        var lastId = Members;

        var replacement = ReplaceAsync();
        await Task.WhenAll([replacement, .. Enumerable.Range(0, Writers).Select(_ => WriteAsync(new(random.Next())))]);

        var all = await client.ScanAsync<Member>("members/").Select(entry => entry.Value).ToListAsync();
        Assert.Distinct(all.Select(member => member.Email));
        Assert.Equal((all.Count, all.Count), (await members.CountAsync(ByEmail), await members.CountAsync(ByCity)));
        Assert.Equal((Sealed, 1), (await client.GetStringAsync(CatalogKey), await client.CountAsync("members.")));

        async Task ReplaceAsync()
        {
            var leader = await cluster.LeaderOfAsync(CatalogKey);
            await leader.KillAsync();
            await Task.WhenAll(members.BuildIndexesAsync(), leader.RestartAsync(),
                Collection(cluster.CreateClient(), ByEmail, ByCity).BuildIndexesAsync());
        }

        // At least half of the email addresses are taken.
        async Task WriteAsync(Random draws)
        {
            var writer = cluster.CreateClient();
            while (!replacement.IsCompleted)
            {
                var member = new Member(Interlocked.Increment(ref lastId), $"{draws.Next(2 * Members)}");
                var failure = await Record.ExceptionAsync(
                    () => writer.RunAsync(tx => TryInsertAsync(writer, tx, member)));
                Assert.True(failure is null or KvException { Reason: KvErrorReason.UniqueViolation }, $"{failure}");
            }
        }
    }
}
