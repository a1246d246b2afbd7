using KvStore.Client;

namespace KvStore.Jepsen.Nemeses;

/// <summary>Makes a node the leader of all groups and stops it with SIGSTOP. Its connections stay open.</summary>
internal sealed class FreezeNemesis : LongFaultNemesis
{
    public override string Name => "freeze";

    public override string Summary => "pause the leader of all groups for longer than any deadline";

    protected override async Task PrepareAsync(NemesisContext context, int victim) =>
        await Task.WhenAll((await context.Leaders.AskAsync()).Keys.Select(async group =>
        {
            try
            {
                await context.Client.Cluster.TransferLeadershipAsync(group, (ulong)victim + 1);
            }
            catch (KvException)
            {
                // Another fault can prevent the transfer. The node is then frozen as a follower of this group.
            }
        }));

    protected override Task BeginAsync(NemesisContext context, int victim) => context.Cluster.Nodes[victim].HaltAsync();

    protected override Task EndAsync(NemesisContext context, int victim)
    {
        context.Cluster.Nodes[victim].Resume();
        return Task.CompletedTask;
    }
}
