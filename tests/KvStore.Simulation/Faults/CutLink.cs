using KvStore.Raft;

namespace KvStore.Simulation.Faults;

/// <summary>
/// Cuts one link in one direction or both, if possible between two leaders, for long enough that the nodes relay
/// around it.
/// </summary>
internal sealed class CutLink : IFault
{
    public string Name => "cut-link";
    public int Weight => 8;
    public TimeSpan TimeMin => TimeSpan.FromSeconds(6);

    public Action? Begin(FaultScene scene)
    {
        var leaders = Enumerable.Range(0, scene.Run.Shape.DataGroups + 1)
            .Select(group => scene.Cluster.LeaderOf(new GroupId((ulong)group))).ToHashSet();
        if (scene.Cluster.Nodes.OrderBy(node => (!leaders.Contains(node), scene.Random.Next())).ToList()
            is not [var one, var other, ..])
            return null;
        var cuts = new Cuts(scene.Cluster.Network);
        if (scene.Random.Chance(50)) cuts.Both(one.Id, other.Id);
        else cuts.OneWay(one.Id, other.Id);
        return cuts.Mend;
    }
}
