using KvStore.Client;
using KvStore.Jepsen.Checks;

namespace KvStore.Jepsen.Runs;

/// <summary>A store that the runner has not started, and in which it may change only keys of its own.</summary>
internal interface IRunningStore
{
    /// <summary>The command with which an operator removes the run's keys.</summary>
    string RemovalCommand { get; }

    /// <summary>Reserves the place for the run's keys, and verifies that the clients may use it.</summary>
    /// <returns>A description of the store and that place, for the report, and the workloads to run.</returns>
    Task<(string Description, CheckPlan Plan)> PrepareAsync(CancellationToken cancellationToken);

    /// <summary>Adds the credentials and the keyspace to the options, and returns a client.</summary>
    KvClient CreateClient(KvClientOptions options);

    /// <summary>Connects a client and signs it in, so that this time does not count as a gap.</summary>
    Task WarmUpAsync(KvClient client, CancellationToken cancellationToken);

    /// <summary>Removes the run's keys, if there may be any.</summary>
    /// <exception cref="IOException">The keys remain. The message has the command that removes them.</exception>
    Task RemoveAsync();
}
