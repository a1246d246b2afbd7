using System.Text;

namespace KvStore.Backup.Storage;

/// <summary>
/// A lock object in a bucket. The store cannot detect that the holder has died, so the holder rewrites the object every
/// few seconds, and another process takes the lock over if the object stays unchanged. No clocks are compared.
/// Earlier releases use the same object and intervals, so changing them would let those releases take a held lock.
/// </summary>
internal sealed class S3Lock : IAsyncDisposable
{
    internal static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(5);
    internal static readonly TimeSpan StaleAfter = 3 * RenewalInterval;

    /// <summary>
    /// How long a renewal is trusted. If the last renewal is older, the holder renews the lock before it writes a file.
    /// </summary>
    private static readonly TimeSpan TrustedFor = 2 * RenewalInterval;

    /// <summary>
    /// The number of renewals after which the old versions of the lock object are deleted, about once per minute.
    /// Stores limit the number of versions of an object.
    /// </summary>
    private const int RenewalsPerCleanup = 12;

    private readonly S3Bucket _bucket;
    private readonly S3Versions _versions;
    private readonly string _folder;
    private readonly TimeProvider _time;
    private readonly string _holder = $"{Environment.MachineName} {Environment.ProcessId} {Ambient.NewGuid():N}";
    private readonly SemaphoreSlim _renewing = new(1);
    private readonly CancellationTokenSource _released = new();
    private Task _renewals = Task.CompletedTask;
    private long _writes;

    /// <summary>When the last successful write of the lock began, or null if the last renewal failed.</summary>
    private long? _renewed;

    private S3Lock(S3Bucket bucket, S3Versions versions, string folder, TimeProvider time) =>
        (_bucket, _versions, _folder, _time) = (bucket, versions, folder, time);

    public bool IsReleased => _released.IsCancellationRequested;

    private string Name => _folder == "" ? "lock" : $"{_folder}/lock";

    private byte[] Content => Encoding.UTF8.GetBytes($"{_holder} {_writes}\n");

    /// <exception cref="KvBackupException">Another process holds and renews the lock.</exception>
    public static async Task<S3Lock> TakeAsync(S3Bucket bucket, S3Versions versions, string folder, TimeProvider time,
        CancellationToken cancellationToken)
    {
        var taken = new S3Lock(bucket, versions, folder, time);
        var tag = (await bucket.GetAsync(taken.Name, cancellationToken).ConfigureAwait(false))?.Tag;
        for (var waited = TimeSpan.Zero; tag is not null && waited < StaleAfter; waited += RenewalInterval)
        {
            await Task.Delay(RenewalInterval, time, cancellationToken).ConfigureAwait(false);
            var later = (await bucket.GetAsync(taken.Name, cancellationToken).ConfigureAwait(false))?.Tag;
            tag = later is null || later == tag ? later : throw taken.HeldByAnother();
        }
        // Delete old versions of the lock object before writing it, because an earlier release may have left as many
        // versions as the store permits.
        await versions.DeleteSomeOldAsync(taken.Name, cancellationToken).ConfigureAwait(false);
        await taken.WriteAsync(tag, cancellationToken).ConfigureAwait(false);
        if (!await bucket.EnforcesConditionsAsync(taken.Name, taken.Content, cancellationToken).ConfigureAwait(false))
        {
            // Wait and then check the lock again, because another process may have written it at the same time. The
            // last write wins, so the other writer finds that it has lost the lock before it writes any file.
            await Task.Delay(TrustedFor, time, cancellationToken).ConfigureAwait(false);
            await taken.RenewAsync(TimeSpan.Zero, cancellationToken).ConfigureAwait(false);
        }
        taken._renewals = taken.KeepAsync();
        return taken;
    }

    /// <exception cref="KvBackupException">Another process has taken the lock over.</exception>
    public Task RequireAsync(CancellationToken cancellationToken) => RenewAsync(TrustedFor, cancellationToken);

    /// <summary>
    /// Releases the lock. If the lock object cannot be deleted, it becomes stale and the next process takes it over.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await _released.CancelAsync().ConfigureAwait(false);
        await _renewals.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await RemoveAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Renews the lock periodically. A failure is ignored here, because the next write then renews the lock and reports
    /// any error.
    /// </summary>
    private async Task KeepAsync()
    {
        for (var renewal = 1L; !IsReleased; renewal++)
        {
            await Task.Delay(RenewalInterval, _time, _released.Token).ConfigureAwait(false);
            await RenewAsync(TimeSpan.Zero, _released.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (renewal % RenewalsPerCleanup == 0)
                await DeleteOldVersionsAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Deletes old versions of the lock object. The timeout prevents a slow store from delaying the next renewal until
    /// the lock is stale.
    /// </summary>
    private async Task DeleteOldVersionsAsync()
    {
        using var limit = new CancellationTokenSource(RenewalInterval / 2, _time);
        await _versions.DeleteSomeOldAsync(Name, limit.Token).ConfigureAwait(false);
    }

    private async Task RenewAsync(TimeSpan unlessWithin, CancellationToken cancellationToken)
    {
        await _renewing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (IsReleased || (_renewed is { } renewed && _time.GetElapsedTime(renewed) < unlessWithin)) return;
            _renewed = null;
            var tag = await OwnTagAsync(cancellationToken).ConfigureAwait(false) ?? throw HeldByAnother();
            await WriteAsync(tag, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _renewing.Release();
        }
    }

    private async Task WriteAsync(string? tag, CancellationToken cancellationToken)
    {
        var begun = _time.GetTimestamp();
        _writes++;
        if (!await _bucket.PutIfAsync(Name, tag, Content, cancellationToken).ConfigureAwait(false))
            throw HeldByAnother();
        _renewed = begun;
    }

    private async Task RemoveAsync()
    {
        using var limit = new CancellationTokenSource(RenewalInterval, _time);
        if (await OwnTagAsync(limit.Token).ConfigureAwait(false) is not null)
            await _versions.DeleteAsync(Name, limit.Token).ConfigureAwait(false);
    }

    private async Task<string?> OwnTagAsync(CancellationToken cancellationToken) =>
        await _bucket.GetAsync(Name, cancellationToken).ConfigureAwait(false) is { } found
        && found.Content.AsSpan().StartsWith(Encoding.UTF8.GetBytes(_holder)) ? found.Tag : null;

    private KvBackupException HeldByAnother() => BackupLocation.IsLocked(_bucket.PathOf(_folder));
}
