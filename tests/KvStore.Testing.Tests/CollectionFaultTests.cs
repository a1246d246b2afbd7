using KvStore.Client;
using KvStore.Collections;
using KvStore.Tests;
using static KvStore.Testing.Tests.Member;

namespace KvStore.Testing.Tests;

/// <summary>
/// Tests collections under concurrent writers and node failures. The seed determines each writer's operations and the
/// faults, but not how they interleave.
/// </summary>
public sealed class CollectionFaultTests
{
    private const int Members = 350, Writers = 4, WritesPerPhase = 12;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, TestSize.Of(1, 8))];

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Category", "Long")]
    public async Task EveryIndexMatchesAScanAfterConcurrentWritesKillsAndABuild(int seed)
    {
        await using var cluster = await KvTestCluster.StartAsync(nodes: 3);
        var (client, random) = (cluster.Client, new Random(seed));
        var older = Collection(client, ByEmail);
        await client.RunAsync(tx => Task.WhenAll(
            Enumerable.Range(0, Members).Select(id => older.InsertAsync(tx, new(id, $"{id}")))));
        var records = (await client.Cluster.SplitRangeAsync("members/")).Single(part => part.Keys.Start == "members/");
        var map = await client.Cluster.MapAsync();
        await client.Cluster.MoveRangeAsync(records.Id, map.Groups.First(g => g.Id != 0 && g.Id != records.Group).Id);
        var newer = Enumerable.Range(0, Writers).Select(_ => cluster.CreateClient()).ToList();

        // The first builder stops halfway, and two others resume its build while the records' leader is killed.
        var stopping = new KvIndex<Member>(ByCity.Name, member =>
            member.Id < Members / 3 ? throw new OperationCanceledException() : [member.City, member.Age]);
        await Task.WhenAll(WriteAsync(), Assert.ThrowsAsync<OperationCanceledException>(
            () => Collection(client, ByEmail, stopping).BuildIndexesAsync()));
        await Assert.ThrowsAsync<KvPreconditionFailedException>(() => older.PutAsync(new(0, null)));
        await Task.WhenAll([WriteAsync(), KillAsync("members/", id: -1),
            .. newer.Take(2).Select(builder => Collection(builder, ByEmail, ByCity).BuildIndexesAsync())]);
        await Task.WhenAll(WriteAsync(), KillAsync("members.catalog/", id: -2));

        var members = Collection(client, ByEmail, ByCity);
        var all = await client.ScanAsync<Member>("members/").Select(entry => entry.Value).ToListAsync();
        Assert.Equal(2, all.Count(member => member.Id < 0));
        Assert.Contains(all, member => member.City != "Oslo");
        Assert.Equal(all.Where(member => member.Email is not null).OrderBy(m => m.Email, StringComparer.Ordinal),
            await ReadAsync(members, ByEmail));
        Assert.Equal(all.OrderBy(member => member.City, StringComparer.Ordinal).ThenBy(member => member.Age),
            await ReadAsync(members, ByCity));

        Task WriteAsync() => Task.WhenAll(newer.Select(writer => WriteRandomlyAsync(writer, new(random.Next()))));

        // Kills the leader between the reads and the commit of an insert, which must succeed nevertheless.
        async Task KillAsync(string key, int id)
        {
            var leader = await cluster.LeaderOfAsync(key);
            await client.RunAsync(async tx =>
            {
                await Collection(client, ByEmail, ByCity).InsertAsync(tx, new(id, $"{id}"));
                await leader.KillAsync();
            });
            await leader.RestartAsync();
        }
    }

    private static async Task WriteRandomlyAsync(KvClient client, Random random)
    {
        var members = Collection(client, ByEmail, ByCity);
        for (var write = 0; write < WritesPerPhase; write++)
        {
            var (first, second) = (RandomMember(random), RandomMember(random));
            var failure = await Record.ExceptionAsync(() => random.Next(4) switch
            {
                0 => members.DeleteAsync([first.Id]),
                1 => members.InsertAsync(first),
                2 => members.PutAsync(first),
                _ => client.RunAsync(tx => Task.WhenAll(members.PutAsync(tx, first), members.PutAsync(tx, second))),
            });
            Assert.True(failure is null or KvUniqueViolationException, failure?.ToString());
        }
    }

    /// <summary>
    /// Returns a random member. There are only 24 ids and email addresses, so that writers collide. The ids are 16
    /// apart, so that every step of the index build covers some of them.
    /// </summary>
    private static Member RandomMember(Random random) => new(random.Next(24) * 16,
        random.Next(5) == 0 ? null : $"{random.Next(24) * 16}", $"city{random.Next(3)}", random.Next(3));

    private static async Task<List<Member>> ReadAsync(KvCollection<Member> members, KvIndex<Member> index)
    {
        List<Member> found = [];
        string? cursor = null;
        do
        {
            (var items, cursor) = await members.QueryAsync(index, new() { Cursor = cursor });
            found.AddRange(items);
        }
        while (cursor is not null);
        return found;
    }
}
