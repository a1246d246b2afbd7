using KvStore.Client;

namespace KvStore.Jepsen.Nemeses;

/// <summary>Makes a node the leader of all groups and stops it with SIGSTOP. Its connections stay open.</summary>
internal sealed class FreezeNemesis : LongFaultNemesis
{
    public override string Name => "freeze";

    public override string Summary => "pause the leader of all groups for longer than any deadline";

    protected override async Task<bool> PrepareAsync(NemesisContext context, int victim)
    {
        var leaders = await context.Leaders.AskAsync();
        await Task.WhenAll(leaders.Where(group => group.Value != victim).Select(async group =>
        {
            try
            {
                await context.Client.Cluster.TransferLeadershipAsync(group.Key, (ulong)victim + 1);
            }
            catch (KvException)
            {
                // An election or another fault has prevented the transfer, so the next preparation repeats it.
            }
        }));
        return leaders.Values.Count(leader => leader == victim) < context.Leaders.GroupsSeen;
    }

    protected override Task BeginAsync(NemesisContext context, int victim) => context.Cluster.Nodes[victim].HaltAsync();

    protected override Task EndAsync(NemesisContext context, int victim)
    {
        context.Cluster.Nodes[victim].Resume();
        return Task.CompletedTask;
    }
}
