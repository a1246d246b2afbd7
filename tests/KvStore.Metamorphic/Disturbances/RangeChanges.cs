using KvStore.Client;
using KvStore.Metamorphic.Clients;
using KvStore.Metamorphic.Stack;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.Disturbances;

/// <summary>
/// Splits, moves and merges ranges as an operator does. Each change has its own connection, so the application's map
/// becomes stale. The cluster may refuse a change, which must then have no visible effect.
/// </summary>
/// <param name="report">Receives the name of a change, its details, and whether it took effect.</param>
internal sealed class RangeChanges(TestCluster cluster, VirtualRandom random, Action<string, string, bool> report)
{
    public async Task SplitAsync()
    {
        using var admin = cluster.Connect();
        var ranges = await MovableRangesAsync(admin);
        var keyspace = random.Pick(ranges).Keyspace;
        var starts = ranges.Where(range => range.Keyspace == keyspace).Select(range => range.Keys.Start.ToString());
        var cuts = Keys.Units.Except(starts).ToList();
        if (cuts.Count == 0) return;
        var cut = random.Pick(cuts);
        var options = new KvSplitOptions { Keyspace = keyspace, MoveLower = random.Chance(50) };
        await TryAsync("Split", $"{keyspace} at {cut}", admin.Cluster.SplitRangeAsync(cut, options));
    }

    public async Task MoveAsync()
    {
        using var admin = cluster.Connect();
        var ranges = await MovableRangesAsync(admin);
        var range = random.Pick(ranges);
        var others = Enumerable.Range(1, TestCluster.DataGroups).Where(group => (ulong)group != range.Group).ToList();
        await MoveAsync(admin, range, (ulong)random.Pick(others));
    }

    /// <summary>Sets or removes a placement policy. The ranges then move during the next steps.</summary>
    public async Task PlaceAsync()
    {
        using var admin = cluster.Connect();
        var name = random.Pick(await MovableRangesAsync(admin)).Keyspace;
        var placed = (await admin.Cluster.MapAsync()).Keyspaces.Where(keyspace => keyspace.Placement is not null);
        if (placed.FirstOrDefault() is { } old)
            await TryAsync("ClearPlacement", old.Name, admin.Keyspaces.PlaceAsync(old.Name, null));
        else await TryAsync("Place", name, admin.Keyspaces.PlaceAsync(name, new KvPlacement { Replicas = 1 }));
    }

    /// <summary>
    /// Tries to merge two adjacent ranges. Returns the merged range if the merge succeeded and was allowed to discard
    /// history, and null in all other cases.
    /// </summary>
    public async Task<KvRangePlace?> MergeAsync()
    {
        using var admin = cluster.Connect();
        var ranges = await MovableRangesAsync(admin);
        var pairs = (from first in ranges
                     from second in ranges
                     where first.Keyspace == second.Keyspace && first.Keys.End.Length > 0
                        && first.Keys.End == second.Keys.Start
                     select (first, second)).ToList();
        if (pairs.Count == 0) return null;
        var (lower, upper) = random.Pick(pairs);
        if (upper.Group != lower.Group && await MoveAsync(admin, upper, lower.Group) is { } moved) upper = moved;
        var details = $"{Describe(lower)} and {Describe(upper)}";
        if (random.Chance(70))
            return await TryAsync("Merge", details,
                admin.Cluster.MergeRangesAsync(lower.Id, upper.Id, KvMergeMode.DiscardHistory));
        await TryAsync("MergeWithoutHistory", details, admin.Cluster.MergeRangesAsync(lower.Id, upper.Id));
        return null;
    }

    private static async Task<List<KvRangePlace>> MovableRangesAsync(KvClient admin) =>
    [
        .. (await admin.Cluster.MapAsync()).Ranges.Where(range => Keys.Keyspaces.Contains(range.Keyspace)
            && range.Keyspace != Keys.Etcd),
    ];

    private static string Describe(KvRangePlace range) =>
        $"{range.Keyspace} [{range.Keys.Start}, {range.Keys.End}) of group {range.Group}";

    private Task<KvRangePlace?> MoveAsync(KvClient admin, KvRangePlace range, ulong group) =>
        TryAsync("Move", $"{Describe(range)} to group {group}", admin.Cluster.MoveRangeAsync(range.Id, group));

    private async Task<T?> TryAsync<T>(string name, string details, Task<T> change)
        where T : class
    {
        try
        {
            var result = await change;
            report(name, details, true);
            return result;
        }
        catch (KvException e) when (e is KvPreconditionFailedException or KvNotFoundException)
        {
            report($"Refused{name}", $"{details}: {e.Message}", true);
            return null;
        }
    }
}
