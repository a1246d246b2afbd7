using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>
/// Orders the events of the watches on one stream around a progress notification that covers them all. It has no I/O
/// and no clock, and one consumer calls it.
/// </summary>
/// <remarks>
/// A client resumes all its watches after the notification's revision, so two invariants must hold. Every event at or
/// below that revision precedes the notification, or the client would lose it. No event above that revision precedes
/// the notification, or the client would receive it twice. The sequencer therefore fixes a target that is at least
/// every revision it has handed out, and holds back later events until all watches have reached the target.
/// <para>
/// The target is a read index, or the highest revision already sent if that is greater. Each watch below the target is
/// asked for a bookmark.
/// </para>
/// </remarks>
public sealed class ProgressSequencer
{
    private readonly HashSet<SequencedWatch> _watches = [];
    /// <summary>The watches that have not reached the target.</summary>
    private readonly HashSet<SequencedWatch> _behind = [];
    /// <summary>The highest revision that has been sent to the client on this stream.</summary>
    private Revision _announced;
    private Revision? _target;

    /// <summary>While a notification is pending, no watch may be added and no progress may be requested.</summary>
    public bool IsPending => _target is not null;

    /// <param name="announced">The revision that was sent to the client in the watch's confirmation.</param>
    public void Add(SequencedWatch watch, Revision announced)
    {
        Invariant.That(!IsPending, "no watch is added while a progress notification is pending");
        _watches.Add(watch);
        Announce(announced);
    }

    public void Remove(SequencedWatch watch)
    {
        _watches.Remove(watch);
        _behind.Remove(watch);
        if (_watches.Count == 0) _target = null;
    }

    /// <summary>
    /// Starts a notification at <paramref name="newest"/> or a later revision. The request is ignored if the stream has
    /// no watch, or if a watch starts after that revision.
    /// </summary>
    public void RequestProgress(Revision newest)
    {
        Invariant.That(!IsPending, "one progress notification is pending at a time");
        var target = newest > _announced ? newest : _announced;
        if (_watches.Count == 0 || _watches.Any(watch => watch.ChosenStart > target)) return;
        _target = target;
        foreach (var watch in _watches.Where(watch => watch.Position < target))
        {
            _behind.Add(watch);
            watch.RequestBookmark(target);
        }
    }

    /// <summary>Returns the next batch to send for a watch, or null if it has none that may be sent now.</summary>
    public WatchBatch? Take(SequencedWatch watch)
    {
        while (watch.Take() is { } batch)
        {
            if (batch.Kind == WatchBatchKind.Ended) return batch;
            if (batch.Kind == WatchBatchKind.Events) return Release(watch, batch);
            Advance(watch, batch.Revision);
            if (watch.AcceptBookmark(batch.Revision) || IsPending || !watch.WantsBookmarks
                || batch.Revision < watch.ChosenStart)
                continue;
            Announce(batch.Revision);
            return batch;
        }
        return null;
    }

    /// <summary>
    /// Returns the revision of the pending notification once all watches have reached it, and otherwise null. The
    /// consumer then takes from all watches again, because their events may have been held back.
    /// </summary>
    public Revision? TakeProgress()
    {
        if (_behind.Count > 0 || _target is not { } target) return null;
        _target = null;
        Announce(target);
        return target;
    }

    private WatchBatch? Release(SequencedWatch watch, WatchBatch batch)
    {
        if (_target is { } target && batch.Revision > target)
        {
            var due = batch.Events.TakeWhile(change => change.Revision <= target).ToArray();
            if (due.Length < batch.Events.Count)
                watch.Held = batch with { Events = [.. batch.Events.Skip(due.Length)] };
            batch = batch with { Events = due, Revision = target };
        }
        Advance(watch, batch.Revision);
        Announce(batch.Revision);
        return batch.Events.Count > 0 ? batch : null;
    }

    private void Advance(SequencedWatch watch, Revision revision)
    {
        if (revision > watch.Position) watch.Position = revision;
        if (_target is { } target && revision >= target) _behind.Remove(watch);
    }

    private void Announce(Revision revision)
    {
        if (revision > _announced) _announced = revision;
    }
}
