using KvStore.Raft;

namespace KvStore.Simulation.Faults;

/// <summary>
/// Cuts the link between two nodes that lead data groups, and lets no node relay, as during an upgrade from 0.7.0.
/// Both leaders keep their quorums, so calls between their groups fail and no election ends the outage.
/// </summary>
internal sealed class CutBetweenLeaders : IFault
{
    public string Name => "cut-between-leaders";
    public int Weight => 8;

    /// <summary>The fault lasts longer than the deadline of a call between groups.</summary>
    public TimeSpan TimeMin => TimeSpan.FromSeconds(2.5);

    public Action? Begin(FaultScene scene)
    {
        var leaders = Enumerable.Range(1, scene.Run.Shape.DataGroups)
            .Select(group => scene.Cluster.LeaderOf(new GroupId((ulong)group))?.Id)
            .OfType<NodeId>().Distinct().ToList();
        if (leaders.Count < 2) return null;
        var one = scene.Random.Pick(leaders);
        leaders.Remove(one);
        var cuts = new Cuts(scene.Cluster.Network);
        cuts.Both(one, scene.Random.Pick(leaders));
        scene.Cluster.Network.Relays = false;
        return () =>
        {
            cuts.Mend();
            scene.Cluster.Network.Relays = true;
        };
    }
}
