using KvStore.Client;
using KvStore.Metamorphic.Clients;

namespace KvStore.Metamorphic.Commands;

internal static class KeyspaceCommands
{
    public static async Task<string> CreateKeyspaceAsync(Step step)
    {
        var name = step.OneOf(Keys.Droppable);
        var sharding = name switch
        {
            Keys.Anywhere => KvSharding.Anywhere,
            Keys.ByPrefix => KvSharding.ByPrefix,
            _ => KvSharding.Never,
        };
        return Describe(await step.Sdk.Keyspaces.CreateAsync(name, new KvKeyspaceOptions { Sharding = sharding }));
    }

    public static async Task<string> DropKeyspaceAsync(Step step)
    {
        var name = step.OneOf(Keys.Droppable);
        await step.Client.Time.SettleAsync();
        await step.Sdk.Keyspaces.DropAsync(name);
        step.Client.KeyspacesAtQuota.Remove(name);
        step.Client.Holds.RemoveAll(hold => hold.Scope.Keyspaces.Contains(name));
        await step.Client.Time.SettleAsync();
        return "dropped";
    }

    /// <summary>
    /// Sets or lifts a quota. Quotas are exact only within one range, so a keyspace that can be split gets a quota that
    /// either refuses all growth or is never reached. If a quota is in force, the step lifts it instead of setting
    /// another, so that most writes succeed.
    /// </summary>
    public static async Task<string> SetQuotaAsync(Step step)
    {
        var limited = step.Client.KeyspacesAtQuota;
        var name = limited.Count > 0 ? step.OneOf([.. limited]) : step.Keyspace().Name;
        var quota = limited.Count > 0 ? step.OneOf<long?>(null, 1 << 20) : name is Keys.Never or Keys.Etcd ? 60 : 1;
        var keyspace = await step.Sdk.Keyspaces.SetQuotaAsync(name, quota);
        if (!limited.Remove(name)) limited.Add(name);
        return Describe(keyspace);
    }

    public static async Task<string> SpreadPrefixAsync(Step step)
    {
        await step.Sdk.Cluster.SpreadPrefixAsync(step.Unit(), Keys.ByPrefix);
        return "spread";
    }

    public static async Task<string> ListKeyspacesAsync(Step step) => Observations.List(
        (await step.Sdk.Keyspaces.ListAsync()).Where(status => Keys.Keyspaces.Contains(status.Keyspace.Name))
        .Select(status => Describe(status.Keyspace)).Order(StringComparer.Ordinal));

    /// <summary>
    /// Reads the whole state at the end of each round, so that a difference between the runs is found even if no step
    /// has read the affected keys.
    /// </summary>
    public static async Task<string> ReadEverythingAsync(Step step)
    {
        List<string> results = [];
        var all = await step.Sdk.Keyspaces.ListAsync();
        foreach (var (keyspace, _, keys, bytes) in all.OrderBy(status => status.Keyspace.Name, StringComparer.Ordinal))
        {
            if (!Keys.Keyspaces.Contains(keyspace.Name)) continue;
            var entries = await step.Sdk.Keyspace(keyspace.Name).ScanAsync(KvRange.All).ToListAsync();
            results.Add($"{Describe(keyspace)}: {keys} keys, {bytes} bytes");
            results.Add(step.Seen.Current(keyspace.Name, entries));
        }
        results.Add(await EtcdOperatorCommands.DescribeAsync(step.Client.Etcd));
        foreach (var hold in step.Client.Holds) results.Add(await HistoryCommands.ReadAsync(step, hold));
        foreach (var mark in step.Client.Compactions.TakeLast(3))
            results.Add(await HistoryCommands.ProbeCompactionAsync(step, mark));
        results.AddRange(step.Client.Watchers.ToList().Select(watcher => WatchCommands.Poll(step, watcher)));
        return Observations.List(results);
    }

    private static string Describe(KvKeyspaceInfo keyspace) =>
        $"{keyspace.Name} {keyspace.Sharding} quota={keyspace.QuotaBytes} etcd={keyspace.IsEtcd} "
        + $"spread={string.Join(',', keyspace.SpreadPrefixes)}";
}
