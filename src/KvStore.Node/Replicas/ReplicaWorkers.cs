using KvStore.Node.Apply;
using KvStore.Node.Consensus;
using KvStore.Raft;

namespace KvStore.Node.Replicas;

/// <summary>The replica loops and apply workers of a node. Each group is assigned to one of each by its id.</summary>
internal sealed class ReplicaWorkers(
    (ReplicaLoop Worker, DriverServices Services)[] loops, (ApplyWorker Worker, ApplierServices Services)[] appliers)
{
    public IReadOnlyList<ReplicaLoop> Loops { get; } = [.. loops.Select(loop => loop.Worker)];

    public IReadOnlyList<ApplyWorker> ApplyWorkers { get; } = [.. appliers.Select(applier => applier.Worker)];

    public ReplicaLoop LoopOf(GroupId group) => Assigned(loops, group).Worker;

    public DriverServices DriverServicesOf(GroupId group) => Assigned(loops, group).Services;

    public ApplyWorker ApplyWorkerOf(GroupId group) => Assigned(appliers, group).Worker;

    public ApplierServices ApplierServicesOf(GroupId group) => Assigned(appliers, group).Services;

    private static T Assigned<T>(T[] workers, GroupId group) => workers[(int)(group.Value % (ulong)workers.Length)];
}
