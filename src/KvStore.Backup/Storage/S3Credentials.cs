using Amazon.Runtime;

namespace KvStore.Backup.Storage;

/// <summary>The keys that sign S3 requests, loaded on first use and again after the store rejects them.</summary>
/// <param name="load">Reads the current keys from their source.</param>
internal sealed class S3Credentials(Func<CancellationToken, Task<ImmutableCredentials>> load) : AWSCredentials
{
    private readonly SemaphoreSlim _loading = new(1);
    private volatile ImmutableCredentials? _current;

    public override ImmutableCredentials GetCredentials() =>
        _current ?? throw new InvalidOperationException("The S3 credentials have not been loaded.");

    public async Task<ImmutableCredentials> CurrentAsync(CancellationToken cancellationToken) =>
        _current ?? await ReplaceAsync(null, cancellationToken).ConfigureAwait(false);

    /// <returns>Whether the source has other keys than those that were rejected.</returns>
    public async Task<bool> TryRenewAsync(ImmutableCredentials rejected, CancellationToken cancellationToken) =>
        !rejected.Equals(await ReplaceAsync(rejected, cancellationToken).ConfigureAwait(false));

    /// <summary>Reloads the keys. Concurrent requests that were rejected with the same keys share one reload.</summary>
    private async Task<ImmutableCredentials> ReplaceAsync(ImmutableCredentials? old,
        CancellationToken cancellationToken)
    {
        await _loading.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_current is { } current && !ReferenceEquals(current, old)) return current;
            return _current = await load(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _loading.Release();
        }
    }
}
