using KvStore.Client;
using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>The resources that a workload may use for setup and background work.</summary>
/// <param name="Client">A client with default timeouts.</param>
/// <param name="Recorder">The run's recorder. Its clock starts again when the load begins.</param>
/// <param name="Directory">The output directory of the run.</param>
/// <param name="Started">The cluster that the runner has started, or null if the store was already running.</param>
/// <param name="Faults">The faults that have been injected so far.</param>
/// <param name="Seed">The seed of the run.</param>
internal sealed record WorkloadContext(ClusterClient Client, Recorder Recorder, string Directory,
    ProcessCluster? Started, FaultLog Faults, int Seed)
{
    public ProcessCluster Cluster =>
        Started ?? throw new InvalidOperationException("the workload needs a cluster that the runner has started");

    /// <summary>Adjusts the choices of clients that pick a node for each request.</summary>
    public FollowerRouting Routing { get; } = new(Started?.Nodes.Count ?? 1);

    /// <summary>A client of the standby that a workload has promoted, so that other workloads can check it.</summary>
    public KvClient? Promoted { get; set; }

    /// <inheritdoc cref="ProcessCluster.Endpoints"/>
    public IReadOnlyList<string> Endpoints => Cluster.Endpoints;
}
