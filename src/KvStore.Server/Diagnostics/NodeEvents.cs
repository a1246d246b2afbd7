using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Diagnostics;

/// <summary>
/// Records the events that have no log line, or whose log lines are suppressed when they are frequent.
/// </summary>
internal sealed class NodeEvents(EventJournal journal) : IClusterEvents
{
    /// <param name="age">The time since the node's startup began.</param>
    public void Started(TimeSpan age)
    {
        var previous = journal.ReadEvents().LastOrDefault(each => each.Running is not null);
        var crash = previous is { Running: true } ? ", after it had crashed, failed or been killed" : "";
        var release = typeof(NodeEvents).Assembly.GetName().Version!.ToString(3);
        journal.Add(
            new JournalRecord(JournalKind.Node, $"The node started with release {release}{crash}") { Running = true },
            age);
    }

    public void Stopped() =>
        journal.Add(new JournalRecord(JournalKind.Node, "The node stopped on request") { Running = false });

    /// <summary>
    /// Records a stall. The event gets the time at which the stall began, so that it is listed before any elections
    /// that the stall caused.
    /// </summary>
    public void Stalled(string description, TimeSpan duration) =>
        journal.Add(new JournalRecord(JournalKind.Stall, description), duration);

    public void LeaderElected(GroupId group, Term term, NodeId leader, NodeId previous)
    {
        var change = previous == NodeId.None ? "" : previous == leader ? " again" : $", in place of node {previous}";
        journal.Add(
            new JournalRecord(JournalKind.Election, $"Group {group} elected node {leader} in term {term}{change}")
            {
                Node = leader.Value, Group = group.Value, Sequence = $"group/{group}", Position = term.Value,
            });
    }

    public void MapChanged(ClusterMap before, ClusterMap after)
    {
        foreach (var change in MapEvents.Between(before, after))
            journal.Add(change with { Sequence = "map", Position = after.Revision });
    }
}
