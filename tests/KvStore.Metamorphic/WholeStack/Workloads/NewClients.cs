using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Connects new clients during the faults, as short-lived programs do.</summary>
internal sealed class NewClients(StackWorld world) : Workload(world)
{
    public override async Task StepAsync(Caller caller)
    {
        await World.PassUpToAsync(2);
        var (options, site) = (World.Attach(new(), World.Application), World.Primary);
        var frozen = site.Cluster.Up.FirstOrDefault(node => node.IsFrozen && site.ServerOf(node) is not null);
        if (frozen is not null && World.Random.Chance(50))
        {
            await ConnectToFrozenAsync(options, frozen);
            return;
        }
        await caller.DoAsync("connect and count", async () =>
        {
            await using var client = await KvClient.ConnectAsync(site.Endpoints(), options);
            await client.CountAsync(KvRange.All);
        });
    }

    /// <summary>An endpoint that refuses must not make the client give up on another that may still answer.</summary>
    private async Task ConnectToFrozenAsync(KvClientOptions options, VirtualNode node)
    {
        var (began, life, site) = (World.Now, node.Life, World.Primary);
        try
        {
            await using var client =
                await KvClient.ConnectAsync([site.AddressOf(new(99)), site.AddressOf(node.Id)], options);
        }
        catch (KvUnavailableException e)
        {
            Require(life.HasEnded || !node.IsFrozen || site.RareAnswers.AreEnabled
                || World.Now - began > options.ConnectTimeout * 0.9, () => $"a client gave up early: {e.Message}");
        }
    }
}
