using KvStore.Simulation.Clients;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// The operations of clients, and the checks of their results. <see cref="WorkloadList"/> lists all workloads.
/// </summary>
internal interface IWorkload
{
    /// <summary>The name on the command line.</summary>
    string Name { get; }

    /// <summary>The source of the faults during this workload.</summary>
    FaultSource Faults => FaultSource.Plan;

    /// <summary>Keys at which a run that moves ranges also splits them.</summary>
    IEnumerable<string> SplitKeys => [];

    /// <summary>
    /// Runs one client's operations until <see cref="SimulatedClient.IsOver"/>. Each client has its own task on the
    /// simulator's thread.
    /// </summary>
    Task RunAsync(SimulatedClient client);

    /// <summary>
    /// Reads the final state, after the cluster has been healed and all clients have finished. No faults occur any
    /// more.
    /// </summary>
    Task ReadAllAsync(SimulatedClient client);

    /// <summary>Reports violations to the run's findings, after the final reads.</summary>
    void Finish();
}

/// <summary>The source of a run's faults.</summary>
internal enum FaultSource
{
    /// <summary>The plan of the seed.</summary>
    Plan,

    /// <summary>Only the faults that the workload injects itself.</summary>
    Workload,
}
