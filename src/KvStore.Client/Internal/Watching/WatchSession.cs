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
    /// <summary>The positions at which the initial parts began, before any of their events.</summary>
    private readonly List<WatchPosition> _starts = [];
    private readonly TaskCompletionSource _allEstablished = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _unestablished;
    private WatchParts? _parts;

    public string Keyspace => keyspace;

    public KvWatchOptions Options => options;

    public TimeSpan Timeout => client.Timeout;

    public TimeProvider Time => client.TimeProvider;

    public WatchBuffer Buffer { get; } = new(options.BufferBytes);

    public WatchParts Parts => _parts!;

    public async IAsyncEnumerable<KvWatchBatch> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        BeginAll();
        try
        {
            await _allEstablished.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
            var positions = WatchPositions.Combining(keyspace, _starts);
            if (options.Bookmarks == KvWatchBookmarks.Deliver)
                foreach (var start in positions.Entries)
                    yield return new KvWatchBatch([], start.RangeId, start.Revision, positions);
            while (true)
            {
                var item = await Buffer.TakeAsync(cancellationToken).ConfigureAwait(false);
                var events = positions.Undelivered(item);
                positions = positions.With(item.Position);
                if (events.Count > 0 || options.Bookmarks == KvWatchBookmarks.Deliver)
                    yield return new KvWatchBatch(events, item.Position.RangeId, item.Position.Revision, positions);
            }
        }
        finally
        {
            await Parts.StopAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Makes the consumer wait for one more initial part, because an interval spans several ranges.</summary>
    /// <exception cref="KvInvalidArgumentException">The caller specified a start revision.</exception>
    public void AwaitFurtherPart()
    {
        if (options.FromRevision != 0)
            throw new KvInvalidArgumentException(
                $"{nameof(KvWatchOptions.FromRevision)}: the interval spans several ranges, whose revisions are "
                + $"not comparable. Use {nameof(KvWatchOptions.ResumeFrom)} or watch each range separately.");
        lock (_gate) _unestablished++;
    }

    /// <summary>
    /// Refuses a start revision for an interval that the cluster may split, even if it is currently in one range.
    /// Otherwise an application would work at first and start to fail after the first split.
    /// </summary>
    public void CheckStartRevision()
    {
        if (options.FromRevision == 0) return;
        if (ColocationUnits.WhyDivisible(dispatcher.Topology.Current.RangesOf(keyspace), range) is { } reason)
            throw new KvInvalidArgumentException(
                $"{nameof(KvWatchOptions.FromRevision)}: {reason}, so the revisions of the watched keys are not "
                + $"comparable. Use {nameof(KvWatchOptions.ResumeFrom)} with the token of an earlier watch or of a "
                + "snapshot.");
    }

    /// <summary>Records that a node has accepted an initial part for the first time.</summary>
    public void Established(WatchPosition start)
    {
        lock (_gate)
        {
            _starts.Add(start);
            if (--_unestablished == 0) _allEstablished.TrySetResult();
        }
    }

    /// <summary>
    /// Fails the watch. The consumer receives the exception after the events that are already buffered.
    /// </summary>
    public void Fail(Exception failure)
    {
        Buffer.Fail(failure);
        _allEstablished.TrySetException(failure);
    }

    private void BeginAll()
    {
        if (_parts is not null)
            throw new InvalidOperationException("A watch can be enumerated only once. Call WatchAsync again.");
        _parts = new WatchParts(this, dispatcher, range);
        List<RangeWatch> initial = options.ResumeFrom is { } token
            ? PositionsOf(token).ConvertAll(position => Initial(position.Interval, position.Revision))
            : [Initial(range, options.FromRevision == 0 ? null : options.FromRevision - 1)];
        _unestablished = initial.Count;
        Parts.Start(initial);

        RangeWatch Initial(KvRange interval, ulong? revision) =>
            new(this, dispatcher, interval, revision) { IsInitial = true };
    }

    private List<WatchPosition> PositionsOf(KvResumeToken token) => token.Positions.Keyspace != keyspace
        ? throw new KvInvalidArgumentException(
            $"The resume token belongs to keyspace '{token.Positions.Keyspace}', not to '{keyspace}'.")
        : token.Positions.Within(range) ?? throw new KvInvalidArgumentException(
            "The resume token belongs to a watch that did not cover all of these keys.");
}
