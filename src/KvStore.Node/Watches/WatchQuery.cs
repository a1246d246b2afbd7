using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>
/// A request to watch the keys in [Start, End) of one range. An empty End means the end of the range.
/// </summary>
/// <param name="Route">The range. Its epoch is checked against the same state in which the watch begins.</param>
/// <param name="Start">The first key.</param>
/// <param name="End">The exclusive end. To watch a single key, it is that key followed by a zero byte.</param>
/// <param name="From">The first revision to deliver, or null to deliver only writes made after the call.</param>
/// <param name="Kinds">The kinds of writes to deliver.</param>
/// <param name="Previous">Whether events include the key's previous state.</param>
public sealed record WatchQuery(RangeRoute Route, ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End, Revision? From,
    WatchKinds Kinds = WatchKinds.All, PreviousValueMode Previous = PreviousValueMode.Omitted)
{
    /// <summary>Whether <see cref="From"/> may be a revision that the range has not reached.</summary>
    public bool AllowsFuture { get; init; }

    /// <summary>Whether <see cref="Kinds"/> may exclude all events.</summary>
    public bool AllowsNoEvents { get; init; }

    internal bool IsSingleKey => End.Length == Start.Length + 1 && End.Span[^1] == 0 && End.Span.StartsWith(Start.Span);

    internal KeyBounds Keys => new(Start, End);

    internal bool Covers(ReadOnlySpan<byte> key) => Keys.Contains(key);

    internal bool Wants(bool isTombstone) => (Kinds & (isTombstone ? WatchKinds.Deletes : WatchKinds.Puts)) != 0;
}

/// <summary>The kinds of writes that a watch delivers.</summary>
[Flags]
public enum WatchKinds { None = 0, Puts = 1, Deletes = 2, All = Puts | Deletes }

/// <summary>Whether a watch's events include the key's previous state.</summary>
public enum PreviousValueMode { Omitted, Included }
