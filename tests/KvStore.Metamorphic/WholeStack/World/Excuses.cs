using KvStore.Client;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// Decides whether something has happened during a call that justifies its error, and names that cause in the trace.
/// A workload accepts no error without a cause, except the transient ones that <see cref="ProgressCheck"/> judges.
/// A cause counts only at the call's site, and only in a group or node that the call depends on. A call without
/// <see cref="CallNeeds"/> depends on all groups.
/// </summary>
internal sealed class Excuses(StackWorld world, Site site)
{
    /// <summary>How long a node or a client may take to learn of a new leader or range.</summary>
    private static readonly TimeSpan NewsDelayMax = TimeSpan.FromSeconds(1);

    /// <summary>How long a fault may affect calls after its end.</summary>
    private static readonly TimeSpan RecoveryMax = ProgressCheck.CallBound;

    private readonly Disruptions _disruptions = new(site.Cluster);
    private readonly MissedRestarts _restarts = new();
    private int _runningExports;
    private TimeSpan _rangesHeldUntil = TimeSpan.MinValue;

    private ClusterMap Map => site.Core.NewestMap()!;

    public void Update()
    {
        _restarts.Update(site.Cluster);
        if (site.Core.NewestMap() is not { } map) return;

        _disruptions.Observe(map);
        if (site.Core.Machines.UnderRepair is { } wiped) _disruptions.RecordFault("a replacement", [wiped], map);
        if (site.Core.Machines.Leaving is { } leaving && site.Cluster.Nodes.Contains(leaving))
            _disruptions.RecordFault("a removal", [leaving], map);
        if (site.Fault is not { } fault) return;

        // The overlapping faults include rare answers and lost messages at every node.
        var nodes = fault == Site.OverlappingFaults ? site.Cluster.Nodes : _disruptions.FindImpairedNodes();
        _disruptions.RecordFault($"the fault '{fault}'", nodes, map);
        if (site.Progress.Silenced is { } silenced) _disruptions.RecordFault($"the fault '{fault}'", silenced);
    }

    /// <summary>Notes an export, whose snapshot holds keep ranges from being merged.</summary>
    public void BeginExport() => _runningExports++;

    /// <param name="holdsRemain">The time until the holds that the export has not released expire.</param>
    public void EndExport(TimeSpan holdsRemain)
    {
        _runningExports--;
        if (world.Now + holdsRemain > _rangesHeldUntil) _rangesHeldUntil = world.Now + holdsRemain;
    }

    /// <summary>Returns whether the cause applies, and logs it if so.</summary>
    public bool Because(string cause, bool applies) => Because(applies ? cause : null);

    /// <summary>
    /// Whether a fault may have affected a call of the SDK. Any node of the site counts, because the SDK may send an
    /// attempt to any node, which then forwards it.
    /// </summary>
    public bool HadFault(CallNeeds? needs, TimeSpan since) =>
        HadFaultIn(GroupsOf(needs, since), since) || Because(_disruptions.FindFaultOfAnyNode(since - RecoveryMax));

    /// <summary>Whether a fault may have affected a call that was sent to one node.</summary>
    public bool HadFault(VirtualNode node, CallNeeds needs, TimeSpan since) =>
        HadFaultIn(GroupsOf(needs, since), since) || Because(_disruptions.FindFault(node.Id, since - RecoveryMax));

    public bool HadSwitchover() => Because("the primary is being replaced", site.Progress.IsOver);

    /// <summary>Whether the outcome of an attempt of the SDK may have been lost.</summary>
    public bool MayHaveLostAttempt(CallNeeds? needs, TimeSpan since) =>
        HadFault(needs, since) || HadSwitchover() || HadLeaderChange(GroupsOf(needs, since), since);

    /// <summary>Whether a transient error is justified for a call that asks one node, and is not repeated.</summary>
    public bool MayFailOnce(VirtualNode node, CallNeeds? needs, TimeSpan since, string error)
    {
        var groups = GroupsOf(needs, since);
        var isImpaired = !site.Progress.IsReachable(node) || node.Node.Health.Status.Ailment != default
            || node == site.Core.Machines.Leaving || node == site.Core.Machines.UnderRepair;

        // A link that drops only large packets fails when the first one is sent, which can be long after the fault.
        var hasLostConnection =
            !site.IsCalm && site.Cluster.Network.HasLostConnection(node.Id, within: world.Now - since + NewsDelayMax);

        return Because($"node {node.Id} is down, cut off, sick or changing", isImpaired)
            || HadLeaderChange(groups, since) || Because(_disruptions.FindHandOff(groups, since - NewsDelayMax))
            || Because($"a fault has closed a connection of node {node.Id}", hasLostConnection)
            || Because($"node {node.Id} has missed a peer's restart", _restarts.TryExplain(node, error));
    }

    /// <summary>Whether the refusal of a split, move or merge is justified.</summary>
    /// <param name="before">The cluster map at the start of the call.</param>
    public bool MayRefuseHandOff(KvException error, ClusterMap before, TimeSpan since)
    {
        if (error is not (KvPreconditionFailedException or KvNotFoundException)) return false;
        if (error.Message.Contains("was aborted", StringComparison.Ordinal)) return MayAbort(error.Message, since);

        return Because("another hand-off has run", before.HandOffs.Count > 0
            || Map.HandOffs.Concat(Map.EndedHandOffs).Any(handOff => handOff.Id > before.Revision));
    }

    /// <summary>Whether a merge, which discards history, has run since the given map.</summary>
    public bool HadMerge(ClusterMap before)
    {
        var begun = Map.HandOffs.Concat(Map.EndedHandOffs).Where(handOff => handOff.Id > before.Revision);

        return Because("ranges have been merged", begun.Concat(before.HandOffs).Any(handOff => handOff.IsMerge));
    }

    /// <summary>The source's leader drives a hand-off, so the node that the client has asked plays no part.</summary>
    private bool MayAbort(string error, TimeSpan since)
    {
        // A merge waits for the continuous backup, which is a client of all groups.
        if (error.Contains("has not saved all history", StringComparison.Ordinal)) return HadFault(needs: null, since);

        var awaitsReader = error.Contains("an export or a backup is reading", StringComparison.Ordinal);
        var wasHeld = _runningExports > 0 || _rangesHeldUntil >= since;
        if (Because("an export has held the ranges", awaitsReader && wasHeld)) return true;

        Update();
        var groups = Map.HandOffs.Concat(Map.EndedHandOffs)
            .Where(handOff => error.Contains($"hand-off {handOff.Id} was aborted", StringComparison.Ordinal))
            .SelectMany(handOff => new[] { handOff.SourceGroup, handOff.TargetGroup });

        return HadFaultIn(_disruptions.WithAwaited(groups.Append(GroupId.Meta), since), since);
    }

    /// <summary>Observes the events since the last update, and returns the groups that a call depends on.</summary>
    private List<GroupId> GroupsOf(CallNeeds? needs, TimeSpan since)
    {
        Update();
        var groups = needs?.GroupsIn(Map) ?? Map.Groups.Select(group => group.Id);

        return _disruptions.WithAwaited(groups, since - NewsDelayMax);
    }

    private bool HadFaultIn(List<GroupId> groups, TimeSpan since) =>
        Because(_disruptions.FindFault(groups, since - RecoveryMax));

    private bool HadLeaderChange(List<GroupId> groups, TimeSpan since) =>
        Because(_disruptions.FindLeaderChange(groups, since - NewsDelayMax));

    private bool Because(string? cause)
    {
        if (cause is not null) world.Log(() => $"an error is excused, because {cause}");
        return cause is not null;
    }
}
