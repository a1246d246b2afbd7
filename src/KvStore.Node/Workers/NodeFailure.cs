using Microsoft.Extensions.Logging;

namespace KvStore.Node.Workers;

/// <summary>
/// Holds the first fatal error of the node. Every exception that a worker throws is reported here, and the host then
/// exits.
/// </summary>
internal sealed class NodeFailure(ILogger logger)
{
    private Exception? _exception;

    public Exception? Exception => Volatile.Read(ref _exception);

    /// <summary>The failures that do not stop the node.</summary>
    public RequestFailures Requests { get; } = new(logger);

    /// <summary>Called once, on the thread of the worker that failed.</summary>
    public event Action<Exception>? Reported;

    public void Report(string worker, Exception exception)
    {
        if (Interlocked.CompareExchange(ref _exception, exception, null) is not null)
        {
            NodeLogMessages.FailedAgain(logger, exception, worker);
            return;
        }
        try
        {
            NodeLogMessages.Failed(logger, exception, worker);
        }
        finally
        {
            // Logging can fail when memory is exhausted, and the host must still learn of the original failure.
            Reported?.Invoke(exception);
        }
    }

    /// <exception cref="NodeException">A fatal error has stopped the node.</exception>
    public void ThrowIfReported()
    {
        if (Exception is not null) throw new NodeException(AsError() with { OutcomeUnknown = false });
    }

    /// <summary>Returns the error for a caller whose write may already have been appended to the log.</summary>
    public NodeError AsError() =>
        NodeError.Stopping with { Message = $"the node has stopped: {Exception?.Message}", OutcomeUnknown = true };
}
