using System.Text;
using KvStore.Client;

namespace KvStore.Jepsen.Nemeses;

/// <summary>Splits, moves and merges random ranges of the default keyspace while clients work.</summary>
internal sealed class MoveNemesis : INemesis
{
    private const string Keyspace = "default";
    private const int RangesMax = 10;

    /// <summary>
    /// How long the nemesis waits for a split, move or merge. A slower one continues in the background.
    /// </summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(5);

    public string Name => "move";

    public string Summary => "split, move and merge ranges";

    public TimeSpan FaultIntervalMax => TimeSpan.FromMilliseconds(500);

    public async Task StrikeAsync(NemesisContext context)
    {
        using var limit = new CancellationTokenSource(WaitMax);
        try
        {
            var map = await context.Client.Cluster.MapAsync(limit.Token);
            if (context.IsOver) return;
            var (description, call) = Pick(context, map, limit.Token);
            var fault = context.Log.Begin(Name, description);
            try
            {
                await call();
            }
            finally
            {
                context.Log.End(fault);
            }
        }
        catch (Exception e) when (e is KvException { IsTransient: true } or KvPreconditionFailedException
            or KvNotFoundException || e is OperationCanceledException && limit.IsCancellationRequested)
        {
            // Another fault blocked the call, or an earlier split, move or merge has changed the cluster map since it
            // was read.
            return;
        }
    }

    private static (string Description, Func<Task> Call) Pick(NemesisContext context, KvClusterMap map,
        CancellationToken limit)
    {
        var (cluster, random) = (context.Client.Cluster, context.Random);
        var ranges = map.Ranges.Where(range => range.Keyspace == Keyspace).ToList();
        var neighbours = ranges.Zip(ranges.Skip(1)).Where(pair => pair.First.Group == pair.Second.Group).ToList();
        if (neighbours.Count > 0 && random.Next(2 * RangesMax) < ranges.Count)
        {
            var (lower, upper) = neighbours[random.Next(neighbours.Count)];
            var mode = context.KeepsHistory ? KvMergeMode.OnlyWithoutHistory : KvMergeMode.DiscardHistory;
            return ($"merge ranges {lower.Id} and {upper.Id}",
                () => cluster.MergeRangesAsync(lower.Id, upper.Id, mode, limit));
        }
        var cut = context.PickCut(random) ?? $"{(char)('b' + random.Next(24))}";
        var source = ranges.Last(range => range.Keys.Start.Span.SequenceCompareTo(Encoding.UTF8.GetBytes(cut)) <= 0);
        var targets = map.Groups.Where(group => group.Id != 0 && group.Id != source.Group).ToList();
        var target = targets[random.Next(targets.Count)].Id;
        if (ranges.Count >= RangesMax || random.Next(2) == 0)
            return ($"move range {source.Id} to group {target}",
                () => cluster.MoveRangeAsync(source.Id, target, limit));
        var options = new KvSplitOptions { TargetGroup = target, MoveLower = random.Next(2) == 0 };
        return ($"split range {source.Id} at {cut}, with one part for group {target}",
            () => SpreadAndSplitAsync(cluster, cut, options, limit));
    }

    private static async Task SpreadAndSplitAsync(KvCluster cluster, string cut, KvSplitOptions options,
        CancellationToken limit)
    {
        for (var length = 1; length < cut.Length; length++)
        {
            if (cut[length - 1] == '/')
                await cluster.SpreadPrefixAsync(cut[..length], Keyspace, limit);
        }
        await cluster.SplitRangeAsync(cut, options, limit);
    }
}
