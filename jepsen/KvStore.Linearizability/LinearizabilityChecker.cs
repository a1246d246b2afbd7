using KvStore.Linearizability.Search;

namespace KvStore.Linearizability;

/// <summary>
/// Decides whether a history of a key-value store is linearizable, and strictly serializable where transactions connect
/// keys. All keys are initially absent. The checker runs Wing and Gong's search with Lowe's memoization ("Testing for
/// linearizability", 2017) separately for each key, on the caller's thread.
/// </summary>
public static class LinearizabilityChecker
{
    /// <summary>Checks a history.</summary>
    /// <param name="history">The history.</param>
    /// <param name="options">The resource limits, or null for the defaults.</param>
    /// <param name="cancellation">Cancels the check.</param>
    /// <exception cref="OperationCanceledException">The check was cancelled.</exception>
    public static CheckResult Check(History history, CheckOptions? options = null,
        CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(history);
        return new CheckRun(history, options ?? new CheckOptions(), cancellation).Run();
    }
}
