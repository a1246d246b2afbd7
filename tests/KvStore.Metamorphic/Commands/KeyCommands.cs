using KvStore.Client;

namespace KvStore.Metamorphic.Commands;

internal static class KeyCommands
{
    public static async Task<string> PutAsync(Step step)
    {
        var (keyspace, key) = (step.Keyspace(), step.Key());
        var put = await keyspace.PutAsync(key, (KvBytes)step.Value, step.WriteOptions(keyspace));
        return step.Seen.Written(keyspace.Name, key, put.Revision);
    }

    /// <summary>
    /// Bulk-loads keys that share one prefix, and therefore one range. If the keys spanned ranges, a quota could stop
    /// the load at different keys in the two runs.
    /// </summary>
    public static async Task<string> LoadAsync(Step step)
    {
        var (keyspace, unit) = (step.Keyspace(), step.Unit());
        var entry = new KvLoadEntry { Value = step.Value, TimeToLive = step.Chance(30) ? step.KeyTtl() : null };
        await keyspace.LoadAsync([entry with { Key = $"{unit}0" }, entry with { Key = $"{unit}2" }]);
        return step.Seen.Current(keyspace.Name, await keyspace.ScanAsync(KvRange.Prefix(unit)).ToListAsync());
    }

    public static async Task<string> GetAsync(Step step)
    {
        var keyspace = step.Keyspace();
        var consistency = step.OneOf(KvConsistency.Linearizable, KvConsistency.Quorum, KvConsistency.Follower);
        return step.Seen.Current(keyspace.Name,
            await keyspace.GetAsync(step.Key(), new KvReadOptions { Consistency = consistency }));
    }

    public static async Task<string> DeleteAsync(Step step)
    {
        var (keyspace, key) = (step.Keyspace(), step.Key());
        var deleted = await keyspace.DeleteAsync(key);
        return deleted.Existed ? step.Seen.Written(keyspace.Name, key, deleted.Revision) : "absent";
    }

    public static async Task<string> CompareAndSwapAsync(Step step)
    {
        var (keyspace, key) = (step.Keyspace(), step.Key());
        var expected = await ExpectationAsync(step, keyspace, key);
        return Describe(step, keyspace, key,
            await keyspace.CompareAndSwapAsync(key, expected, (KvBytes)step.Value, step.WriteOptions(keyspace)));
    }

    public static async Task<string> CompareAndDeleteAsync(Step step)
    {
        var (keyspace, key) = (step.Keyspace(), step.Key());
        var expected = await ExpectationAsync(step, keyspace, key);
        return expected.Kind == KvExpectationKind.Absent
            ? Step.Skipped : Describe(step, keyspace, key, await keyspace.CompareAndDeleteAsync(key, expected));
    }

    public static async Task<string> IncrementAsync(Step step)
    {
        var (keyspace, key) = (step.Keyspace(), step.Key());
        var result = await keyspace.IncrementAsync(key, step.OneOf(1, -3), step.WriteOptions(keyspace));
        return $"{result.Value} {step.Seen.Written(keyspace.Name, key, result.Revision)}";
    }

    public static async Task<string> SetTtlAsync(Step step) =>
        $"{await step.Keyspace().SetTimeToLiveAsync(step.Key(), step.Chance(30) ? null : step.KeyTtl())}";

    public static async Task<string> ScanAsync(Step step)
    {
        var (keyspace, interval) = (step.Keyspace(), step.Interval());
        var options = new KvScanOptions
        {
            Order = step.OneOf(Enum.GetValues<KvScanOrder>()), Limit = step.OneOf(0, 4), PageSize = step.OneOf(0, 2),
            Content = step.OneOf(Enum.GetValues<KvScanContent>()),
            Isolation = step.OneOf(Enum.GetValues<KvScanIsolation>()),
        };
        var entries = await keyspace.ScanAsync(interval, options).ToListAsync();
        return $"{await keyspace.CountAsync(interval)} {step.Seen.Current(keyspace.Name, entries)}";
    }

    public static async Task<string> QueryAsync(Step step)
    {
        var keyspace = step.Keyspace();
        var options = new KvQueryOptions
        {
            SortBy = step.Client.HasChangedOver ? step.OneOf(KvSortTarget.Version, KvSortTarget.Value)
                : step.OneOf(KvSortTarget.Version, KvSortTarget.CreateRevision, KvSortTarget.ModRevision),
            Scan = new KvScanOptions { Limit = step.OneOf(0, 2) },
        };
        var result = await keyspace.QueryAsync(KvRange.Prefix(step.Unit()), options);
        return $"{result.TotalCount} {result.More} {step.Seen.Current(keyspace.Name, result.Entries)}";
    }

    public static async Task<string> DeleteIntervalAsync(Step step) =>
        $"{await step.Keyspace().DeleteAsync(step.Interval())}";

    private static async Task<KvExpectation> ExpectationAsync(Step step, IKvKeyspace keyspace, string key)
    {
        if (await keyspace.GetAsync(key) is not { } entry) return KvExpectation.Absent;
        return step.OneOf("mod", "value", "stale") switch
        {
            "mod" => KvExpectation.ModRevision(entry.ModRevision),
            "value" => KvExpectation.Value(entry.Value),
            _ => KvExpectation.ModRevision(entry.ModRevision + 1),
        };
    }

    private static string Describe(Step step, IKvKeyspace keyspace, string key, CompareAndSwapResult result) =>
        result.Swapped ? step.Seen.Written(keyspace.Name, key, result.Revision)
            : $"refused: {step.Seen.Current(keyspace.Name, result.Current)}";
}
