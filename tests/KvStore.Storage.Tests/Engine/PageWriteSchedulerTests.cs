using System.Collections.Concurrent;
using KvStore.Storage.Engine.Pages;

namespace KvStore.Storage.Tests.Engine;

public sealed class PageWriteSchedulerTests
{
    /// <summary>
    /// The test queues three pages. The first is being written when the store closes, the second is waiting behind it,
    /// and the third is added after the store has closed.
    /// </summary>
    [Fact]
    public void A_store_that_closes_waits_for_the_page_being_written_and_writes_no_other()
    {
        var node = new PageWriteQueue();
        PageWriteScheduler closing = new(node, 0), other = new(node, 0);
        ManualResetEventSlim begun = new(), mayEnd = new();
        List<string> done = [];
        void Note(string what)
        {
            lock (done) done.Add(what);
        }

        closing.Add(0, () =>
        {
            begun.Set();
            mayEnd.Wait();
            Note("1 written");
        }, () => Note("1 refused"), mayWait: true);
        closing.Add(0, () => Note("2 written"), () => Note("2 refused"), mayWait: true);
        other.Add(0, () => Note("the other's written"), () => Note("the other's refused"), mayWait: true);
        begun.Wait();
        var stopping = new Thread(closing.Stop);
        stopping.Start();
        // The thread must block, because the page write cannot finish until the test allows it.
        SpinWait.SpinUntil(() => !stopping.IsAlive || stopping.ThreadState.HasFlag(ThreadState.WaitSleepJoin));
        Assert.True(stopping.IsAlive, "the store closed while its page was being written");
        mayEnd.Set();
        stopping.Join();
        lock (done) Assert.Equal(["1 written", "2 refused"], done.Take(2));
        closing.Add(0, () => Note("3 written"), () => Note("3 refused"), mayWait: true);
        closing.Stop();
        other.Stop();
        lock (done) Assert.Equal(["1 written", "2 refused", "the other's written", "3 refused"], done);
    }

    [Fact]
    public void Pages_wait_until_there_are_too_many_or_it_is_quiet_or_someone_wants_them_or_one_comes_late()
    {
        var node = new PageWriteQueue();
        PageWriteScheduler pages = new(node, heldMax: 2), other = new(node, heldMax: 0);
        BlockingCollection<string> done = [];
        void Add(string page, bool mayWait = true) =>
            pages.Add(page[0], () => done.Add(page), () => done.Add($"{page} refused"), mayWait);
        // Returns the pages written since the last call. The function queues a marker page for another store and waits
        // until the marker is written. The queue works in order, so any earlier page that is still unwritten has been
        // held back by the scheduler.
        string Done()
        {
            other.Add(0, () => done.Add("."), () => { }, mayWait: true);
            return string.Join(' ', done.GetConsumingEnumerable().TakeWhile(page => page != "."));
        }

        foreach (var page in "abcd") Add($"{page}");
        Assert.Equal("a b", Done());
        node.WriteHeld();
        Assert.Equal("c d", Done());
        Add("e");
        Assert.Equal("", Done());
        Assert.Equal(1, pages.UnderWay);
        pages.IsDeferralDisabled = true;
        Add("f");
        Assert.Equal("e f", Done());
        pages.IsDeferralDisabled = false;
        Add("g");
        Assert.Equal("", Done());
        Add("h", mayWait: false);
        Assert.Equal("g h", Done());
        Add("j");
        Add("i");
        Assert.Equal("j i", Done());
        Add("k");
        pages.Stop();
        Assert.Equal("k refused", Done());
    }
}
