using KvStore.Client;
using KvStore.Client.Transactions;
using Microsoft.Extensions.Logging;

namespace KvStore.Caching.Internal;

/// <summary>
/// Extends the TTL of cache entries with a sliding expiration. A read does not fail if the extension fails.
/// Thread-safe.
/// </summary>
internal sealed partial class SlidingEntryExtender(IKvOperations keys, TimeSpan timeout, ILogger logger)
{
    private readonly KvWriteOptions _brief = new() { Timeout = timeout };
    private volatile bool _isFailing;

    /// <summary>
    /// Extends an entry that was read. If the previous extension failed, the write runs in the background.
    /// </summary>
    public Task TryExtendAsync(KvEntry entry, TimeSpan? timeToLive, CancellationToken token)
    {
        if (!_isFailing) return ExtendOrLogAsync(entry, timeToLive, token);
        _ = ExtendOrLogAsync(entry, timeToLive, CancellationToken.None);
        return Task.CompletedTask;
    }

    /// <summary>
    /// Extends an entry for a refresh call, and waits for the write. If the previous extension failed, the write uses
    /// the short extension timeout, because ASP.NET Core session state refreshes after every request.
    /// </summary>
    /// <exception cref="KvException">The write failed.</exception>
    public Task ExtendAsync(KvEntry entry, TimeSpan? timeToLive, CancellationToken token) =>
        WriteAsync(entry, timeToLive, _isFailing ? _brief : null, token);

    private async Task ExtendOrLogAsync(KvEntry entry, TimeSpan? timeToLive, CancellationToken token)
    {
        try
        {
            await WriteAsync(entry, timeToLive, _brief, token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvException or ObjectDisposedException)
        {
            if (!_isFailing) LogFailing(logger, e);
            _isFailing = true;
        }
    }

    private async Task WriteAsync(KvEntry entry, TimeSpan? timeToLive, KvWriteOptions? options, CancellationToken token)
    {
        // If the comparison fails, a later call has replaced, extended or removed the entry, and that change is kept.
        await keys.Transaction().When(KvCompare.ModRevision(entry.Key).EqualTo(entry.ModRevision))
            .Then(KvOperation.SetTimeToLive(entry.Key, timeToLive)).CommitAsync(options, token).ConfigureAwait(false);
        _isFailing = false;
    }

    [LoggerMessage(1, LogLevel.Warning,
        "Sliding cache entries cannot be extended. They stay readable, but may expire while they are in use.")]
    private static partial void LogFailing(ILogger logger, Exception error);
}
