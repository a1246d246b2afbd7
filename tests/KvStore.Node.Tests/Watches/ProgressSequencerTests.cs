using KvStore.Node.Watches;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Watches;

public sealed class ProgressSequencerTests
{
    private readonly ProgressSequencer _sequencer = new();

    [Fact]
    public void A_notification_waits_for_the_slowest_watch_and_holds_back_later_events()
    {
        var (fast, slow) = (Add(), Add(isIdle: false));
        fast.Queue.Enqueue(Events(5));
        Assert.Equal([5UL], Take(fast));

        // Request a progress notification at read index 4. The client has already seen revision 5, so the notification
        // must report 5 instead.
        _sequencer.RequestProgress(new Revision(4));
        fast.Queue.Enqueue(Events(6));
        Assert.Empty(Take(fast));
        Assert.Null(_sequencer.TakeProgress());

        slow.Queue.Enqueue(Events(3, 7));
        Assert.Equal([3UL], Take(slow));
        Assert.Equal(new Revision(5), _sequencer.TakeProgress());
        Assert.Equal([6UL], Take(fast));
        Assert.Equal([7UL], Take(slow));
    }

    [Fact]
    public void An_idle_watch_is_asked_for_a_bookmark_that_the_client_does_not_see()
    {
        var idle = Add();
        _sequencer.RequestProgress(new Revision(9));

        Assert.Equal(new Revision(9), Assert.Single(idle.Queue).Revision);
        Assert.Null(_sequencer.Take(idle.Watch));
        Assert.Equal(new Revision(9), _sequencer.TakeProgress());
    }

    [Fact]
    public void Removing_the_watch_that_lags_releases_the_notification()
    {
        var (idle, gone) = (Add(), Add());
        _sequencer.RequestProgress(new Revision(9));
        Take(idle);
        _sequencer.Remove(gone.Watch);

        Assert.Equal(new Revision(9), _sequencer.TakeProgress());
    }

    private static WatchBatch Events(params ulong[] revisions) => new(WatchBatchKind.Events,
        [.. revisions.Select(revision => new WatchEvent(default(KeyValue) with { Modified = new(revision) }, null))],
        new Revision(revisions[^1]));

    private Source Add(bool isIdle = true)
    {
        var queue = new Queue<WatchBatch>();
        var watch = new SequencedWatch(new Revision(2), () => queue.TryDequeue(out var batch) ? batch : null,
            revision =>
            {
                if (isIdle) queue.Enqueue(new(WatchBatchKind.Bookmark, [], revision));
            })
        { WantsBookmarks = true };
        _sequencer.Add(watch, new Revision(1));
        return new Source(watch, queue);
    }

    private List<ulong> Take(Source source) =>
        [.. _sequencer.Take(source.Watch)?.Events.Select(change => change.Revision.Value) ?? []];

    private sealed record Source(SequencedWatch Watch, Queue<WatchBatch> Queue);
}
