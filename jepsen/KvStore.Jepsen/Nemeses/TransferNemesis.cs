using KvStore.Client;

namespace KvStore.Jepsen.Nemeses;

/// <summary>Repeatedly transfers the leadership of a random group to a random node.</summary>
internal sealed class TransferNemesis : INemesis
{
    public string Name => "transfer";

    public string Summary => "transfer the leadership of groups to other nodes";

    public TimeSpan FaultIntervalMax => TimeSpan.FromMilliseconds(700);

    public async Task StrikeAsync(NemesisContext context)
    {
        var leaders = await context.Leaders.AskAsync();
        if (leaders.Count == 0 || context.IsOver) return;
        var (group, from) = leaders.ElementAt(context.Random.Next(leaders.Count));
        var target = (from + context.Random.Next(1, context.Nodes)) % context.Nodes;
        var fault = context.Log.Begin(Name, $"group {group} from node {from + 1} to node {target + 1}");
        try
        {
            await context.Client.Cluster.TransferLeadershipAsync(group, (ulong)target + 1);
        }
        catch (KvException e) when (e.IsTransient || IsSickTarget(e))
        {
            // The leader changed on its own, or another fault blocked the transfer or made its target sick. Each
            // case still counts as a fault.
            _ = e;
        }

        context.Log.End(fault);
    }

    /// <summary>Whether a transfer was refused because its target is sick. That refusal has no own reason.</summary>
    public static bool IsSickTarget(KvException error) => error is KvPreconditionFailedException
        && error.Message.Contains("takes no leaderships", StringComparison.Ordinal);
}
