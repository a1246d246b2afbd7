using KvStore.Simulation.Faults;
using KvStore.StateMachine;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// Cuts the leader of the locks off from its peers, while clients still reach it. The isolation of a random node rarely
/// meets a holder whose renewal is due.
/// </summary>
internal sealed class LockLeaderIsolation(Site site) : IFault
{
    public const string FaultName = "isolate-lock-leader";

    public string Name => FaultName;
    public int Weight => 1;

    public Action? Begin(FaultScene scene)
    {
        var home = site.Core.NewestMap()!.Resolve(KeyspaceId.System, default)!.Group;
        if (scene.Cluster.LeaderOf(home) is not { } leader) return null;

        var cuts = new Cuts(scene.Cluster.Network);
        foreach (var other in scene.Cluster.Nodes) cuts.Both(leader.Id, other.Id);
        return cuts.Mend;
    }
}
