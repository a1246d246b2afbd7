using KvStore.Client.Internal.Watching;

namespace KvStore.Client;

/// <summary>
/// Events of one range, in revision order. All events of a revision are in the same batch, and a batch may contain
/// several revisions.
/// </summary>
public sealed class KvWatchBatch
{
    private readonly WatchPositions _positions;

    /// <summary>
    /// Creates a batch for tests of code that consumes a watch. Its <see cref="ResumeToken"/> contains no position.
    /// </summary>
    /// <param name="events">The events in revision order.</param>
    /// <param name="rangeId">The id of the events' range.</param>
    /// <param name="revision">The revision up to which events have been delivered, or 0 for that of the last
    /// event.</param>
    public KvWatchBatch(IReadOnlyList<KvWatchEvent> events, ulong rangeId = 1, ulong revision = 0)
        : this(events, rangeId, revision != 0 || events.Count == 0 ? revision : events[^1].Revision,
            WatchPositions.Empty("default"))
    {
    }

    internal KvWatchBatch(IReadOnlyList<KvWatchEvent> events, ulong rangeId, ulong revision, WatchPositions positions)
    {
        Events = events;
        RangeId = rangeId;
        Revision = revision;
        _positions = positions;
    }

    /// <summary>
    /// The events in revision order. The list is empty in a bookmark (see <see cref="KvWatchOptions.Bookmarks"/>).
    /// </summary>
    public IReadOnlyList<KvWatchEvent> Events { get; }

    /// <summary>
    /// The id of the events' range. Revisions of different ranges are not comparable, and batches of different ranges
    /// arrive in any order.
    /// </summary>
    public ulong RangeId { get; }

    /// <summary>
    /// The revision up to which this batch and earlier ones have delivered all of the watch's events in this range.
    /// </summary>
    public ulong Revision { get; }

    /// <summary>The position after this batch, from which a new watch can resume without gaps or duplicates.</summary>
    public KvResumeToken ResumeToken => new(_positions);

    internal KvWatchBatch WithEvents(IReadOnlyList<KvWatchEvent> events) => new(events, RangeId, Revision, _positions);
}

/// <summary>A <see cref="KvWatchBatch"/> whose events have typed values.</summary>
public sealed class KvWatchBatch<T>
{
    private readonly KvWatchBatch _untyped;

    /// <summary>Wraps a batch, for example in a test of code that consumes a typed watch.</summary>
    /// <param name="untyped">The batch with the serialized values.</param>
    /// <param name="serializer">The serializer, or null for <see cref="KvJsonSerializer.Default"/>.</param>
    public KvWatchBatch(KvWatchBatch untyped, IKvSerializer? serializer = null)
    {
        ArgumentNullException.ThrowIfNull(untyped);
        _untyped = untyped;
        Events = [.. untyped.Events.Select(change => new KvWatchEvent<T>(change, serializer))];
    }

    /// <inheritdoc cref="KvWatchBatch.Events"/>
    public IReadOnlyList<KvWatchEvent<T>> Events { get; }

    /// <inheritdoc cref="KvWatchBatch.RangeId"/>
    public ulong RangeId => _untyped.RangeId;

    /// <inheritdoc cref="KvWatchBatch.Revision"/>
    public ulong Revision => _untyped.Revision;

    /// <inheritdoc cref="KvWatchBatch.ResumeToken"/>
    public KvResumeToken ResumeToken => _untyped.ResumeToken;
}
