using System.Text;

namespace KvStore.Backup.Storage;

/// <summary>
/// A lock in a bucket, which cannot tell that its holder has died. So the holder writes it anew every few seconds, and
/// whoever sees it stand still for long takes it over. No two clocks are compared.
/// </summary>
internal sealed class S3Claim : IAsyncDisposable
{
    internal static readonly TimeSpan RenewedEvery = TimeSpan.FromSeconds(5);
    internal static readonly TimeSpan DeadAfter = 3 * RenewedEvery;

    /// <summary>A holder that was held up for longer makes sure of its lock before it writes.</summary>
    private static readonly TimeSpan TrustedFor = 2 * RenewedEvery;

    private readonly S3Bucket _bucket;
    private readonly string _folder;
    private readonly TimeProvider _time;
    private readonly string _holder = $"{Environment.MachineName} {Environment.ProcessId} {Guid.NewGuid():N}";
    private readonly SemaphoreSlim _renewing = new(1);
    private readonly CancellationTokenSource _released = new();
    private Task _renewals = Task.CompletedTask;
    private long _writes;

    /// <summary>When the last write of the lock that succeeded was begun; null: the last renewal failed.</summary>
    private long? _renewed;

    private S3Claim(S3Bucket bucket, string folder, TimeProvider time) =>
        (_bucket, _folder, _time) = (bucket, folder, time);

    public bool IsReleased => _released.IsCancellationRequested;

    private string Name => _folder == "" ? "lock" : $"{_folder}/lock";

    /// <exception cref="KvBackupException">Its holder lives.</exception>
    public static async Task<S3Claim> TakeAsync(S3Bucket bucket, string folder, TimeProvider time,
        CancellationToken cancellationToken)
    {
        var claim = new S3Claim(bucket, folder, time);
        var tag = (await bucket.GetAsync(claim.Name, cancellationToken).ConfigureAwait(false))?.Tag;
        for (var waited = TimeSpan.Zero; tag is not null && waited < DeadAfter; waited += RenewedEvery)
        {
            await Task.Delay(RenewedEvery, time, cancellationToken).ConfigureAwait(false);
            var later = (await bucket.GetAsync(claim.Name, cancellationToken).ConfigureAwait(false))?.Tag;
            tag = later is null || later == tag ? later : throw claim.Taken();
        }
        await claim.WriteAsync(tag, cancellationToken).ConfigureAwait(false);
        claim._renewals = claim.KeepAsync();
        return claim;
    }

    /// <exception cref="KvBackupException">Another one has taken it over.</exception>
    public Task RequireAsync(CancellationToken cancellationToken) => RenewAsync(TrustedFor, cancellationToken);

    /// <summary>A lock that cannot be removed stands still, and the next one takes it over.</summary>
    public async ValueTask DisposeAsync()
    {
        await _released.CancelAsync().ConfigureAwait(false);
        await _renewals.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await RemoveAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>After a renewal that fails the next write tries again, and tells why if it fails too.</summary>
    private async Task KeepAsync()
    {
        while (!IsReleased)
        {
            await Task.Delay(RenewedEvery, _time, _released.Token).ConfigureAwait(false);
            await RenewAsync(TimeSpan.Zero, _released.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task RenewAsync(TimeSpan unlessWithin, CancellationToken cancellationToken)
    {
        await _renewing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (IsReleased || (_renewed is { } renewed && _time.GetElapsedTime(renewed) < unlessWithin)) return;
            _renewed = null;
            var tag = await OwnTagAsync(cancellationToken).ConfigureAwait(false) ?? throw Taken();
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
        var content = Encoding.UTF8.GetBytes($"{_holder} {++_writes}\n");
        if (!await _bucket.PutIfAsync(Name, tag, content, cancellationToken).ConfigureAwait(false)) throw Taken();
        _renewed = begun;
    }

    private async Task RemoveAsync()
    {
        using var limit = new CancellationTokenSource(RenewedEvery, _time);
        if (await OwnTagAsync(limit.Token).ConfigureAwait(false) is not null)
            await _bucket.DeleteAsync(Name, limit.Token).ConfigureAwait(false);
    }

    private async Task<string?> OwnTagAsync(CancellationToken cancellationToken) =>
        await _bucket.GetAsync(Name, cancellationToken).ConfigureAwait(false) is { } found
        && found.Content.AsSpan().StartsWith(Encoding.UTF8.GetBytes(_holder)) ? found.Tag : null;

    private KvBackupException Taken() => new(KvBackupError.Failed, $"another kvctl is at {_bucket.PathOf(_folder)}");
}
