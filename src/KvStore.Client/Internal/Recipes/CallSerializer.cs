using System.Runtime.ExceptionServices;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// Runs the calls of one recipe object one at a time. When a call fails with a transient error, the calls that were
/// waiting for it fail with the same error. If they ran instead, each would wait for its own timeout and delay all
/// calls behind it.
/// </summary>
internal sealed class CallSerializer
{
    private readonly SemaphoreSlim _free = new(1, 1);
    private volatile ExceptionDispatchInfo? _lastFailure;

    public async Task<T> RunAsync<T>(Func<Task<T>> call, CancellationToken cancellationToken)
    {
        var failureBefore = _lastFailure;
        await _free.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_lastFailure != failureBefore) _lastFailure!.Throw();
            return await call().ConfigureAwait(false);
        }
        catch (KvException e) when (e.IsTransient && _lastFailure == failureBefore)
        {
            _lastFailure = ExceptionDispatchInfo.Capture(e);
            throw;
        }
        finally
        {
            _free.Release();
        }
    }

    public Task RunAsync(Func<Task> call, CancellationToken cancellationToken) => RunAsync(async () =>
    {
        await call().ConfigureAwait(false);
        return true;
    }, cancellationToken);

    /// <summary>Runs the cleanup of the object after the current call, even if that call fails.</summary>
    public async Task CloseAsync(Func<Task> cleanup)
    {
        await _free.WaitAsync().ConfigureAwait(false);
        try
        {
            await cleanup().ConfigureAwait(false);
        }
        finally
        {
            _free.Release();
        }
    }
}
