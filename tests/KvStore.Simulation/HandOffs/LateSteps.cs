using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.HandOffs;

/// <summary>
/// Simulates a leader that resumes with an outdated cluster map after a stall. Such a leader proposes the steps of a
/// hand-off (a range split, move or merge) that has already finished. It also proposes to create a range that has
/// already moved to another group.
/// </summary>
internal sealed class LateSteps(SimulationRun run)
{
    private static readonly TimeSpan DelayMax = TimeSpan.FromSeconds(3), AnswerTime = TimeSpan.FromSeconds(2);

    private readonly VirtualRandom _random = VirtualRandom.Stream(run.Seed, "late steps");

    public void Follow(HandOff ended)
    {
        var undecided = ended with { Phase = HandOffPhase.Copying };
        MaybePropose(ended.SourceGroup, HandOffSteps.Start(undecided));
        MaybePropose(ended.SourceGroup, HandOffSteps.Close(undecided));
        MaybePropose(ended.SourceGroup, HandOffSteps.Finish(ended));
        MaybePropose(ended.TargetGroup, HandOffSteps.Stage(undecided));
        MaybePropose(ended.TargetGroup, HandOffSteps.Finish(ended));
        if (ended.Source.Epoch == 1)
            Propose(ended.SourceGroup, new GroupCommand { CreateRange = new() { Range = ended.Source.ToRecord() } });
    }

    private void MaybePropose(GroupId group, GroupCommand command)
    {
        if (_random.Chance(10)) Propose(group, command);
    }

    private void Propose(GroupId group, GroupCommand command) =>
        run.Cluster.Clock.After(_random.Between(TimeSpan.Zero, DelayMax), () =>
        {
            if (run.IsOver || run.IsHalted || _random.Pick(run.Cluster.Nodes) is not { MayRun: true } node) return;
            run.Cluster.Trace.Line(() => $"node {node.Id} proposes a late command to group {group}: {command}");
            node.Node.Writes.Propose(group, command, node.Clock.Now + AnswerTime, CallRetry.UntilAnswered,
                static (_, _, _) => { });
        });
}
