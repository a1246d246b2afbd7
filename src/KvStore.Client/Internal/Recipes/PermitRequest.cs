using KvStore.Client.Recipes;

namespace KvStore.Client.Internal.Recipes;

/// <summary>One caller's request to a rate limiter.</summary>
internal sealed class PermitRequest(int permits, CancellationToken cancellationToken)
{
    private readonly TaskCompletionSource<KvRateLimit> _answer =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    public int Permits => permits;

    public bool IsAwaited => !_answer.Task.IsCompleted && !cancellationToken.IsCancellationRequested;

    public Task<KvRateLimit> WaitAsync() => _answer.Task.WaitAsync(cancellationToken);

    public void Answer(KvRateLimit limit) => _answer.SetResult(limit);

    /// <summary>Fails the request, unless it has already been answered.</summary>
    public void Fail(Exception error)
    {
        // Reading the exception marks it as observed, in case the caller has been cancelled.
        if (_answer.TrySetException(error)) _ = _answer.Task.Exception;
    }
}
