using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Routing;

namespace KvStore.Client.Internal.Watching;

/// <summary>
/// One enumeration of a watch. It runs one <see cref="RangeWatch"/> per range and merges their events.
/// </summary>
internal sealed class WatchSession(Dispatcher dispatcher, string keyspace, KvRange range, KvWatchOptions options,
    KvClientOptions client)
{
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _ended = new();
    private readonly List<Task> _running = [];
    private readonly List<WatchPosition> _starts = [];
    private readonly TaskCompletionSource _allEstablished = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _unestablished;
    private bool _isEstablished;

    public string Keyspace => keyspace;

    public KvWatchOptions Options => options;

    public TimeSpan Timeout => client.Timeout;

    public TimeProvider Time => client.TimeProvider;

    public WatchBuffer Buffer { get; } = new(options.BufferBytes);

    public async IAsyncEnumerable<KvWatchBatch> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        BeginAll();
        try
        {
            var positions = WatchPositions.Empty(keyspace);
            await _allEstablished.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
            foreach (var start in _starts) positions = positions.With(start);
            if (options.Bookmarks == KvWatchBookmarks.Deliver)
                foreach (var start in positions.Entries)
                    yield return new KvWatchBatch([], start.RangeId, start.Revision, positions);
            while (true)
            {
                var item = await Buffer.TakeAsync(cancellationToken).ConfigureAwait(false);
                positions = positions.With(item.Position);
                if (item.Events.Count > 0 || options.Bookmarks == KvWatchBookmarks.Deliver)
                    yield return new KvWatchBatch(item.Events, item.Position.RangeId, item.Position.Revision,
                        positions);
            }
        }
        finally
        {
            await EndAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Starts watching a further interval. Its events begin after the given revision, or at the current revision if
    /// that is null.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The caller specified a start revision, but the interval spans
    /// several ranges.</exception>
    public void Begin(KvRange interval, ulong? revision)
    {
        lock (_gate)
        {
            if (options.FromRevision != 0 && !_isEstablished)
                throw new KvInvalidArgumentException(
                    $"{nameof(KvWatchOptions.FromRevision)}: the interval spans several ranges, whose revisions are "
                    + $"not comparable. Use {nameof(KvWatchOptions.ResumeFrom)} or watch each range separately.");
            Run(interval, revision);
        }
    }

    /// <summary>
    /// Refuses a start revision for an interval that the cluster may split, even if it is currently in one range.
    /// Otherwise an application would work at first and start to fail after the first split.
    /// </summary>
    public void CheckStartRevision()
    {
        if (options.FromRevision == 0 || Volatile.Read(ref _isEstablished)) return;
        if (ColocationUnits.WhyDivisible(dispatcher.Topology.Current.RangesOf(keyspace), range) is { } reason)
            throw new KvInvalidArgumentException(
                $"{nameof(KvWatchOptions.FromRevision)}: {reason}, so the revisions of the watched keys are not "
                + $"comparable. Use {nameof(KvWatchOptions.ResumeFrom)} with the token of an earlier watch or of a "
                + "snapshot.");
    }

    /// <summary>Records that a node has accepted the watch of one range for the first time.</summary>
    public void Established(WatchPosition start)
    {
        lock (_gate)
        {
            if (_isEstablished) return;
            _starts.Add(start);
            if (--_unestablished > 0) return;
            _isEstablished = true;
            _allEstablished.TrySetResult();
        }
    }

    /// <summary>
    /// Fails the watch. The consumer receives the exception after the events that are already buffered.
    /// </summary>
    public void Fail(Exception failure)
    {
        Buffer.Fail(failure);
        lock (_gate)
            if (!_isEstablished) _allEstablished.TrySetException(failure);
    }

    private void BeginAll()
    {
        lock (_gate)
        {
            if (options.ResumeFrom is not { } token)
            {
                Run(range, options.FromRevision == 0 ? null : options.FromRevision - 1);
                return;
            }
            if (token.Positions.Keyspace != keyspace)
                throw new KvInvalidArgumentException(
                    $"The resume token belongs to keyspace '{token.Positions.Keyspace}', not to '{keyspace}'.");
            var parts = token.Positions.Within(range)
                ?? throw new KvInvalidArgumentException(
                    "The resume token belongs to a watch that did not cover all of these keys.");
            foreach (var part in parts) Run(part.Interval, part.Revision);
        }
    }

    /// <summary>Starts the <see cref="RangeWatch"/> that watches an interval. The caller must hold the lock.</summary>
    private void Run(KvRange interval, ulong? revision)
    {
        if (!_isEstablished) _unestablished++;
        var part = new RangeWatch(this, dispatcher, interval, revision);
        _running.Add(Task.Run(() => part.RunAsync(_ended.Token)));
    }

    private async Task EndAsync()
    {
        await _ended.CancelAsync().ConfigureAwait(false);
        while (true)
        {
            Task[] running;
            lock (_gate) running = [.. _running.Where(task => !task.IsCompleted)];
            if (running.Length == 0) break;
            await Task.WhenAll(running).ConfigureAwait(false);
        }
        _ended.Dispose();
    }
}
