using System.Diagnostics;
using KvStore.Bench.Data;
using KvStore.Client;

namespace KvStore.Bench.Suite.Large;

/// <summary>Measures how long an idle cluster takes to replace a follower's replica, against the baseline.</summary>
internal static class RebuildBench
{
    private const int ValueBytes = 100;
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(100), CopyTimeout = TimeSpan.FromMinutes(10);

    public static async Task<TargetResult> MeasureAsync(Workspace workspace, Checkout baseline, double ratioMax)
    {
        var (options, keys, interrupted) = (workspace.Options, workspace.Sizes.CopiedKeys, workspace.Interrupted);
        var records = new RecordSet(ValueBytes, RecordSet.OneRange) { Order = options.KeyOrder };
        await using var opened = new Resources();
        var pairs = await Pairs.MeasureAsync(options.Rounds, await FillAsync(workspace.Checkout, options.BasePort),
            await FillAsync(baseline, options.SecondPort), async side =>
            {
                var filled = (await side.Client.Cluster.ListRangesAsync("default", interrupted))
                    .OwnerOf("default", records.KeyOf(0));
                var clock = Stopwatch.StartNew();
                await RebuildFollowerAsync(side.Client, filled.Range.Group, interrupted);
                var seconds = clock.Elapsed.TotalSeconds;
                Console.Error.WriteLine($"  {side.Name} rebuilt the replica in {seconds:N1} s");
                await BackgroundWork.AwaitEndAsync(workspace, side.Cluster);
                return seconds;
            });
        return new RatioTarget($"time to rebuild a replica with {keys:N0} values of {ValueBytes} bytes, against "
            + baseline.Name, "s", ratioMax).Of(pairs);

        async Task<(string Name, LocalCluster Cluster, KvClient Client)> FillAsync(Checkout checkout, int port)
        {
            var cluster = opened.Add(
                LocalCluster.Start(workspace, checkout, port, settings: new() { ["BalanceNewCluster"] = false }));
            var (client, clock) = (opened.Add(await cluster.ConnectAsync()), Stopwatch.StartNew());
            await records.LoadAsync(client, Enumerable.Range(0, keys), interrupted);
            await BackgroundWork.AwaitEndAsync(workspace, cluster);
            Console.Error.WriteLine($"  {checkout.Name} loaded {keys:N0} keys in {clock.Elapsed.TotalSeconds:N0} s");
            return (checkout.Name, cluster, client);
        }
    }

    /// <summary>Discards a follower's replica of a group, and waits until the new replica votes.</summary>
    public static async Task RebuildFollowerAsync(KvClient client, ulong groupId, CancellationToken interrupted)
    {
        var group = await ReadGroupAsync();
        var node = group.Replicas.First(replica => replica.Node != group.Leader).Node;
        var copy = await client.Cluster.ReseedReplicaAsync(node, groupId, interrupted);
        var clock = Stopwatch.StartNew();
        while (!group.Replicas.Any(replica => replica.Id == copy && replica.Kind == KvReplicaKind.Voter))
        {
            if (clock.Elapsed > CopyTimeout)
                throw new BenchException($"Node {node} did not copy group {groupId} within {CopyTimeout}.");
            await Task.Delay(Poll, interrupted);
            group = await ReadGroupAsync();
        }

        async Task<KvGroup> ReadGroupAsync() =>
            (await client.Cluster.MapAsync(interrupted)).Groups.Single(each => each.Id == groupId);
    }
}
