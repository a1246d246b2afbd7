using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>The state that a <see cref="ProgressSequencer"/> keeps for one watch.</summary>
/// <param name="first">The first revision that the watch delivers.</param>
/// <param name="take">Takes the next batch from the watch's queue, or returns null if the queue is empty.</param>
/// <param name="requestBookmark">Asks for a bookmark as soon as the watch has reached a revision.</param>
public sealed class SequencedWatch(Revision first, Func<WatchBatch?> take, Action<Revision> requestBookmark)
{
    /// <summary>The start revision that the client has chosen, or 0. No progress below it is reported.</summary>
    public Revision ChosenStart { get; init; }

    /// <summary>Whether the client wants the periodic bookmarks of an idle watch.</summary>
    public bool WantsBookmarks { get; init; }

    /// <summary>All events of the watch up to this revision have been handed out.</summary>
    internal Revision Position { get; set; } = new(first.Value - 1);

    /// <summary>
    /// Events that were taken from the queue, but are held back because their revisions are above that of the pending
    /// progress notification.
    /// </summary>
    internal WatchBatch? Held { get; set; }

    /// <summary>The revision of a requested bookmark that has not arrived yet.</summary>
    internal Revision? AwaitedBookmark { get; private set; }

    internal WatchBatch? Take()
    {
        var batch = Held ?? take();
        Held = null;
        return batch;
    }

    internal void RequestBookmark(Revision revision)
    {
        AwaitedBookmark = revision;
        requestBookmark(revision);
    }

    /// <summary>Returns true if the bookmark is the answer to <see cref="RequestBookmark"/>.</summary>
    internal bool AcceptBookmark(Revision revision)
    {
        if (AwaitedBookmark is not { } awaited) return false;
        if (revision >= awaited) AwaitedBookmark = null;
        return true;
    }
}
