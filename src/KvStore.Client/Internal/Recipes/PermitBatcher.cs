using System.Diagnostics;
using KvStore.Client.Recipes;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// Serves the requests of one rate limiter in batches, one batch at a time. A transient error also fails the requests
/// that were waiting for the batch, which would otherwise each wait for a second timeout. Thread-safe.
/// </summary>
/// <param name="serve">Completes every request of a batch whose caller is still waiting, or throws.</param>
internal sealed class PermitBatcher(Func<List<PermitRequest>, Task> serve)
{
    private readonly Lock _gate = new();
    private List<PermitRequest> _waiting = [];
    private bool _isServing;

    public Task<KvRateLimit> RequestAsync(int permits, CancellationToken cancellationToken)
    {
        var request = new PermitRequest(permits, cancellationToken);
        bool wasServing;
        lock (_gate)
        {
            _waiting.Add(request);
            (wasServing, _isServing) = (_isServing, true);
        }
        if (!wasServing) _ = ServeAsync();
        return request.WaitAsync();
    }

    private async Task ServeAsync()
    {
        while (TakeBatch() is { } batch)
        {
            try
            {
                await serve(batch).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                if (e is KvException { IsTransient: true })
                {
                    lock (_gate)
                    {
                        batch.AddRange(_waiting);
                        _waiting.Clear();
                    }
                }
                foreach (var request in batch) request.Fail(e);
            }
            // Clear the trace context, because later batches do not belong to the caller that started this loop.
            Activity.Current = null;
        }
    }

    private List<PermitRequest>? TakeBatch()
    {
        lock (_gate)
        {
            _isServing = _waiting.Count > 0;
            if (!_isServing) return null;
            (var batch, _waiting) = (_waiting, []);
            return batch;
        }
    }
}
