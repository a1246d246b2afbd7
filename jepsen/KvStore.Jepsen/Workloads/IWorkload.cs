using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// A kind of load with its own check. To add one: one file that implements this, one line in
/// <see cref="WorkloadList"/>. An instance serves one run; its methods are called by all clients at once.
/// </summary>
internal interface IWorkload
{
    /// <summary>The keyspace of its keys, by which the report assigns operations to groups.</summary>
    string Keyspace => "default";

    /// <summary>Whether the check requires watches that compaction never ends.</summary>
    bool NeedsHistory => false;

    /// <summary>
    /// Returns a split key inside a prefix that divides keys in current use, or null if the check needs its prefixes
    /// whole.
    /// </summary>
    string? PickCut(Random random) => null;

    /// <summary>Writes the initial data, before the load and the faults begin. Nothing of it is recorded.</summary>
    Task PrepareAsync(WorkloadSite site, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// The next operation of one sequential client, waiting included. Called again and again until the load ends.
    /// </summary>
    Task StepAsync(Actor actor, CancellationToken stop);

    /// <summary>
    /// Reads everything that the check wants to see at the end. The cluster is whole again; the reads are part of the
    /// history.
    /// </summary>
    /// <returns>Whether every read was answered.</returns>
    Task<bool> FinishAsync(Actor actor);

    /// <summary>Stops background work. It is called before the cluster stops, also if the run has failed.</summary>
    Task CleanUpAsync() => Task.CompletedTask;
}
