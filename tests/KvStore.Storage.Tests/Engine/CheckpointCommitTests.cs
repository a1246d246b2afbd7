using System.Collections.Concurrent;
using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Engine;

public sealed class CheckpointCommitTests : IDisposable
{
    private readonly StoreTwins _twins = new("faster");

    private string FirstSegment => $"{_twins.Directory}/store-1/hlog.log.0";

    public void Dispose() => _twins.Dispose();

    /// <summary>A commit waits for the disk and the thread pool, so it would stall their calls.</summary>
    [Fact]
    public void A_checkpoint_is_committed_neither_by_the_writer_nor_by_the_thread_pool()
    {
        using var store = _twins.Open();
        var range = store.CreateRange(new Stay(1));
        var committers = new ConcurrentQueue<(int Id, bool IsPooled)>();
        _twins.BeforeDirectorySync = () =>
            committers.Enqueue((Environment.CurrentManagedThreadId, Thread.CurrentThread.IsThreadPoolThread));
        var outcome = new ConcurrentQueue<Exception?>();

        Assert.True(store.BeginCheckpoint(default, outcome.Enqueue));
        for (ulong revision = 1; outcome.IsEmpty; revision++) GroupStoreTests.Put(range, "a", "1", revision);

        Assert.Null(Assert.Single(outcome));
        var committer = Assert.Single(committers.Distinct());
        Assert.NotEqual(Environment.CurrentManagedThreadId, committer.Id);
        Assert.False(committer.IsPooled);
    }

    [Fact]
    public void Reclaimed_segments_are_deleted_and_closed_when_the_next_checkpoint_completes()
    {
        using var store = OpenWithReclaimedSegment();
        Assert.Contains(FirstSegment, _twins.OpenLogFiles);

        GroupStoreTests.Checkpoint(store, "second");

        Assert.False(File.Exists(FirstSegment));
        Assert.DoesNotContain(FirstSegment, _twins.OpenLogFiles);
    }

    [Fact]
    public void Reclaimed_segments_stay_if_the_next_checkpoint_cannot_be_made_durable()
    {
        using (var store = OpenWithReclaimedSegment())
        {
            _twins.FailSyncs = true;
            Assert.IsType<IOException>(GroupStoreTests.TryCheckpoint(store, "second"));
            _twins.FailSyncs = false;
        }

        using var again = _twins.Open();
        Assert.True(File.Exists(FirstSegment));
        Assert.Equal("kept", GroupStoreTests.Get(Assert.Single(again.Ranges), "first"));
    }

    private GroupStore OpenWithReclaimedSegment()
    {
        const ulong Last = 1500;
        var store = _twins.Open();
        var range = store.CreateRange(new Stay(1));
        GroupStoreTests.Put(range, "first", "kept", 1);
        for (ulong revision = 2; revision <= Last; revision++)
            GroupStoreTests.Put(range, "a", new string('v', 2000), revision);
        range.Compact(new Revision(Last));
        GroupStoreTests.Checkpoint(store, "first");
        Assert.True(store.Reclaim());
        return store;
    }
}
