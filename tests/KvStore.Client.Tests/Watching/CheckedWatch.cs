namespace KvStore.Client.Tests.Watching;

/// <summary>
/// A watch on all keys of a <see cref="ModelCluster"/>. After every batch, it checks that a watch resumed from the
/// batch's token would deliver exactly the writes that have not been delivered yet.
/// </summary>
internal sealed class CheckedWatch : IAsyncDisposable
{
    private readonly ClientClock _clock = new();
    private readonly KvClient _client;
    private readonly KvWatchOptions _options;
    private readonly List<(char Key, ulong Revision)> _delivered = [];
    private CancellationTokenSource _stop = new();
    private IAsyncEnumerator<KvWatchBatch>? _batches;
    private Task<bool>? _next;

    public CheckedWatch(KvWatchOptions options)
    {
        (_options, options.Bookmarks) = (options, KvWatchBookmarks.Deliver);
        _client = new KvClient([ModelCluster.Address], new KvClientOptions
        {
            Transport = KvTransport.Unary, TimeProvider = _clock, Timeout = TimeSpan.FromHours(1),
            BackoffMin = TimeSpan.FromMilliseconds(1), BackoffMax = TimeSpan.FromMilliseconds(10),
        }, _ => Cluster);
    }

    public ModelCluster Cluster { get; } = new();

    public KvResumeToken? Token { get; private set; }

    public bool IsCaughtUp =>
        Token is not null && ModelCluster.Keys.All(key => PositionOf(key) == Cluster.RevisionOf(key));

    public void Advance(TimeSpan time) => _clock.Advance(time);

    /// <summary>Closes the watch if it is open, and opens a new watch from the last resume token.</summary>
    public async Task OpenAsync()
    {
        await CloseAsync();
        if (Token is not null) _options.ResumeFrom = KvResumeToken.Parse(Token.ToString());
        _stop = new CancellationTokenSource();
        _batches = _client.WatchAsync(KvRange.All, _options, _stop.Token).GetAsyncEnumerator();
        _next = _batches.MoveNextAsync().AsTask();
        await UntilCoveredAsync();
    }

    /// <summary>
    /// Waits until the client watches every key again after the cluster has cancelled some of its watches. With a
    /// one-byte buffer, the wait also ends when a watch request is unanswered, because it could otherwise deadlock: a
    /// range whose events have filled the buffer stays unwatched until the test takes a batch, and that batch may need
    /// the cluster's answer for another range.
    /// </summary>
    public Task UntilCoveredAsync() => Patiently.UntilAsync(async () =>
    {
        if (Cluster.IsCovered) return true;
        if (_options.BufferBytes == 1 || _next!.IsFaulted) await TakeAsync();
        return _options.BufferBytes == 1 && Cluster.HasUnansweredRequest;
    }, "every key is watched");

    /// <summary>Checks the next batch. Returns false if none has arrived.</summary>
    public async Task<bool> TakeAsync()
    {
        if (!_next!.IsCompleted) return false;
        Assert.True(await _next);
        _delivered.AddRange(_batches!.Current.Events.Select(change => (change.KeyText[0], change.Revision)));
        Token = _batches.Current.ResumeToken;
        foreach (var key in ModelCluster.Keys)
            Assert.Equal(
                Cluster.History.Where(write =>
                    write.Key == key && write.Revision > Cluster.Starts[key] && write.Revision <= PositionOf(key)),
                _delivered.Where(write => write.Key == key));
        _next = _batches.MoveNextAsync().AsTask();
        return true;
    }

    /// <summary>
    /// Makes the cluster send its updates, and checks the batches that arrive, until the condition holds.
    /// </summary>
    public Task RunUntilAsync(Func<bool> condition, string what) => Patiently.UntilAsync(async () =>
    {
        Cluster.ServeAll();
        var isSo = condition();
        while (!isSo && await TakeAsync()) isSo = condition();
        return isSo;
    }, what);

    public Task CatchUpAsync() => RunUntilAsync(() => IsCaughtUp, "the token has reached the newest revisions");

    public async ValueTask DisposeAsync()
    {
        await CloseAsync();
        await _client.DisposeAsync();
    }

    private ulong PositionOf(char key) => Token!.Positions.Within(KvRange.Single($"{key}"))!.Single().Revision;

    private async Task CloseAsync()
    {
        await _stop.CancelAsync();
        if (_batches is not null)
        {
            // Discard the pending batch or error, as if it had been lost. The resume token does not advance.
            await ((Task)_next!).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _batches.DisposeAsync();
            await Patiently.UntilAsync(() => Cluster.WatchCount == 0, "the closed watch has left the cluster");
        }
        _stop.Dispose();
    }
}
