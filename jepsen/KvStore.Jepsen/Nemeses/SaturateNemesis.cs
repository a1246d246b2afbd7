using KvStore.Client;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Loads the cluster with as many puts and gets as it serves until the run is over. The nodes are healthy, so none may
/// hand a leadership over for sickness.
/// </summary>
internal sealed class SaturateNemesis : INemesis
{
    private const int Callers = 512, Keys = 10_000, Ranges = 26;
    private static readonly string Value = new('v', 256);

    public string Name => "saturate";

    public string Summary => "saturate healthy nodes with calls, which must move no leader for sickness";

    public async Task StrikeAsync(NemesisContext context)
    {
        var fault = context.Log.Begin(Name, $"{Callers} further callers");
        var calls = await Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => CallAsync(context, caller)));
        context.Log.End(fault);
        context.Log.End(context.Log.Begin(Name, $"they have completed {calls.Sum()} puts and as many gets"));
        if (calls.Sum() == 0) throw new InvalidOperationException("no call of the saturating load has succeeded");
        foreach (var node in context.Cluster.Nodes)
            if (await SicknessMetrics.ReadAsync(node) is not { Evictions: 0 })
                throw new InvalidOperationException(
                    $"node {node.Id} has moved leaders for sickness, or lacks the metric; see node-{node.Id}/log");
    }

    private static async Task<long> CallAsync(NemesisContext context, int caller)
    {
        var completed = 0L;
        for (var n = caller; !context.IsOver; n = (n + Callers + 1) % Keys)
        {
            var key = $"{(char)('a' + (n % Ranges))}-saturate/{n}";
            try
            {
                await context.Client.PutAsync(key, Value);
                await context.Client.GetAsync(key);
                completed++;
            }
            catch (KvException e) when (e.IsTransient)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(100));
            }
        }
        return completed;
    }
}
