using System.Diagnostics;
using System.Text;
using KvStore.Bench.Suite.Indexes;
using KvStore.Client;

namespace KvStore.Bench.Suite.Sharding;

/// <summary>
/// A keyspace of plain keys and one of indexed records, both divided evenly among the groups 1 to n, and the HTTP calls
/// that the benchmark makes to them. Every key starts with one of 256 tenants. Each call takes the number of its
/// caller, which selects the node unless the calls are routed to leaders.
/// </summary>
internal sealed record ShardedData(ShardedCluster Cluster, string Name, int Groups)
{
    private const int Records = 2000, Tenants = 256;
    private static readonly TimeSpan Poll = TimeSpan.FromSeconds(0.5), FollowTimeMax = TimeSpan.FromMinutes(3);

    /// <summary>Numbers the inserted records of all instances, because copies share their keyspaces.</summary>
    private static long _inserted;

    public string PlainKeyspace { get; } = $"{Name}-plain";

    private string IndexedKeyspace { get; init; } = $"{Name}-indexed";

    /// <summary>The leader's endpoint by keyspace and tenant, or null if the calls go to all nodes.</summary>
    private Dictionary<string, string[]>? Leaders { get; init; }

    private KvCluster Admin => Cluster.Client.Cluster;

    /// <summary>Creates and fills the keyspaces. Both indexes are global, and are in group 1.</summary>
    public static async Task<ShardedData> CreateAsync(ShardedCluster cluster, string name, int groups)
    {
        var data = new ShardedData(cluster, name, groups);
        await data.FillAsync(data.PlainKeyspace, () => Task.CompletedTask);
        await data.FillAsync(data.IndexedKeyspace,
            () => new KvUserTable(cluster.Processes, cluster.Client.Keyspace(data.IndexedKeyspace)).CreateAsync());
        return data;
    }

    /// <summary>Returns the lowest key of a group's part, counted from 0.</summary>
    public string StartOf(int part) => PrefixOf(FirstTenantOf(part));

    /// <summary>
    /// Returns a copy whose records are in a new keyspace with indexes that are local to each tenant. Balancing runs
    /// until their entries have followed the records. If they do not follow in time, the copy is still returned, so
    /// that a measurement shows the consequence.
    /// </summary>
    public async Task<ShardedData> WithTenantIndexesAsync(CancellationToken interrupted)
    {
        var keyspace = $"{Name}-tenants";
        await FillAsync(keyspace, async () =>
        {
            await CreateIndexAsync(KvUserTable.EmailIndex, """{"pointer":"/email","lowercase":true}], "unique":true""");
            await CreateIndexAsync(KvUserTable.CityIndex, """{"pointer":"/city"}]""");
        });
        await Admin.EnableBalancingAsync(interrupted);
        var (clock, haveFollowed) = (Stopwatch.StartNew(), false);
        while (!haveFollowed && clock.Elapsed < FollowTimeMax)
        {
            await Task.Delay(Poll, interrupted);
            var ranges = await Admin.ListRangesAsync(cancellationToken: interrupted);
            haveFollowed = ranges.All(status => status.HandOff is null) && ranges.Select(status => status.Range)
                .Where(range => range.Keyspace.Split(':')[0] == keyspace)
                .GroupBy(range => range.Keyspace, (_, parts) => parts.DistinctBy(range => range.Group).Count())
                .Distinct().Count() == 1;
        }
        await Admin.PauseBalancingAsync(interrupted);
        Console.Error.WriteLine($"  the entries have {(haveFollowed ? "" : "not ")}followed their records within "
            + $"{clock.Elapsed.TotalSeconds:N0} s");
        return this with { IndexedKeyspace = keyspace };

        ValueTask CreateIndexAsync(string name, string rest) => Cluster.Http.CreateIndexAsync(Cluster.EndpointOf(0),
            keyspace, UserRecord.Prefix, name, $$"""{"fields":[{"type":"tenant","segments":1},{{rest}}}""");
    }

    /// <summary>Returns a copy that sends each call to the present leader of its first key.</summary>
    public async Task<ShardedData> RoutedToLeadersAsync()
    {
        var ranges = await Admin.ListRangesAsync();
        return this with { Leaders = new[] { PlainKeyspace, IndexedKeyspace }.ToDictionary(name => name, LeadersIn) };

        // A group without a leader has the leader 0, and its calls go to the first node.
        string[] LeadersIn(string keyspace) =>
        [
            .. from tenant in Enumerable.Range(0, Tenants)
               let owner = ranges.OwnerOf(keyspace, PrefixOf(tenant))
               select Cluster.EndpointOf(Math.Max(1, (int)owner.Leader) - 1),
        ];
    }

    /// <summary>Divides both indexes among all groups, with each address in another group than its record.</summary>
    public async Task SpreadIndexesAsync()
    {
        var cities = Enumerable.Range(0, UserRecord.Cities).Select(number => new UserRecord(number).City)
            .Order(StringComparer.Ordinal).ToList();
        foreach (var range in (await Admin.ListRangesAsync()).Select(status => status.Range))
        {
            if (range.Keyspace.Split(':') is not [var keyspace, var index, _] || keyspace != IndexedKeyspace) continue;
            await SplitAsync(range, shift: 1, part => EntryKey(
                index == KvUserTable.EmailIndex ? $"{FirstTenantOf(part):x2}" : cities[part * cities.Count / Groups]));
        }

        // This is the encoding of a text in docs/internals/formats/indexes.md.
        static KvBytes EntryKey(string text) => (byte[])[(byte)'s', .. text.Select(letter => (byte)(letter + 1))];
    }

    public async Task<int> CountRecordGroupsAsync() =>
        (await Admin.ListRangesAsync(IndexedKeyspace)).DistinctBy(status => status.Range.Group).Count();

    public ValueTask GetAsync(int caller)
    {
        var key = KeyOf(Stored());
        return Cluster.Http.GetAsync(EndpointOf(caller, IndexedKeyspace, key), key, IndexedKeyspace);
    }

    public ValueTask PutAsync(int caller) => WriteAsync(caller, PlainKeyspace, Stored());

    public ValueTask InsertAsync(int caller) =>
        WriteAsync(caller, IndexedKeyspace, new UserRecord(Records + Interlocked.Increment(ref _inserted)));

    /// <summary>Changes two accounts of random tenants. No other caller uses these accounts.</summary>
    public ValueTask TransferAsync(int caller) =>
        TransferAsync(caller, Random.Shared.Next(Tenants), Random.Shared.Next(Tenants));

    public ValueTask TransferWithinTenantAsync(int caller)
    {
        var tenant = Random.Shared.Next(Tenants);
        return TransferAsync(caller, tenant, tenant);
    }

    /// <summary>Changes the same two accounts, in the groups 1 and 2, for all callers.</summary>
    public ValueTask TransferHotAsync(int caller) => IncrementAsync(caller, StartOf(0), StartOf(1));

    public ValueTask IncrementAsync(int caller, params string[] keys) =>
        Cluster.Http.CommitAsync(EndpointOf(caller, PlainKeyspace, keys[0]), PlainKeyspace,
            keys.Select(key => $$$"""{"update":{"key":"{{{key}}}","increment":1}}"""));

    private static UserRecord Stored() => new(Random.Shared.Next(Records));

    private static string PrefixOf(int tenant) => $"{UserRecord.Prefix}{tenant:x2}/";

    private static string KeyOf(UserRecord user) => UserRecord.Prefix + user.Id.Insert(2, "/");

    private static byte[] ValueOf(UserRecord user) => Encoding.UTF8.GetBytes(
        $$"""{"email":"{{user.Email}}","city":"{{user.City}}","visits":{{Random.Shared.Next()}}}""");

    private int FirstTenantOf(int part) => Tenants * part / Groups;

    private string EndpointOf(int caller, string keyspace, string key) => Leaders is null ? Cluster.EndpointOf(caller)
        : Leaders[keyspace][Convert.FromHexString(key.AsSpan(UserRecord.Prefix.Length, 2))[0]];

    private ValueTask TransferAsync(int caller, int source, int target) =>
        IncrementAsync(caller, $"{PrefixOf(source)}from-{caller}", $"{PrefixOf(target)}to-{caller}");

    private ValueTask WriteAsync(int caller, string keyspace, UserRecord user)
    {
        var key = KeyOf(user);
        return Cluster.Http.PutAsync(EndpointOf(caller, keyspace, key), key, ValueOf(user), keyspace);
    }

    private async Task FillAsync(string keyspace, Func<Task> createIndexes)
    {
        await Cluster.Client.Keyspaces.CreateAsync(keyspace);
        var range = await Admin.MoveRangeAsync((await Admin.ListRangesAsync(keyspace)).Single().Range.Id, group: 1);
        var keys = Cluster.Client.Keyspace(keyspace);
        await createIndexes();
        await Task.WhenAll(Enumerable.Range(0, Records).Select(number => new UserRecord(number))
            .Select(async user => await keys.PutAsync(KeyOf(user), (KvBytes)ValueOf(user))));
        await SplitAsync(range, shift: 0, part => StartOf(part));
    }

    private async Task SplitAsync(KvRangePlace range, int shift, Func<int, KvBytes> startOf)
    {
        range = await Admin.MoveRangeAsync(range.Id, GroupOf(0));
        for (var part = 1; part < Groups; part++)
        {
            var upper = new KvSplitOptions { Range = range.Id, TargetGroup = GroupOf(part) };
            range = (await Admin.SplitRangeAsync(startOf(part), upper))[^1];
        }

        ulong GroupOf(int part) => (ulong)((part + shift) % Groups + 1);
    }
}
