using KvStore.Node.Memory;
using KvStore.Node.Tests.Watches;

namespace KvStore.Node.Tests.Memory;

public sealed class WatchMemoryTests : IDisposable
{
    private readonly HubHarness _hub = new(queueBytesMax: 5000);

    public void Dispose() => _hub.Dispose();

    [Fact]
    public void Stalled_watchers_give_the_budget_to_one_that_reads_and_can_resume_without_a_gap()
    {
        _hub.WriteAndPublish(("a", "first"));
        var stalled = Enumerable.Range(0, 2).Select(_ => _hub.OpenKey("a", from: 1)).ToList();
        _hub.Drain();
        _hub.WriteAndPublish(("a", new string('x', 3000)));
        _hub.RunUntilQuiet();
        _hub.Memory.Level = MemoryLevel.Tight;
        var reading = _hub.OpenKey("a", from: 1);
        _hub.RunUntilQuiet();
        Assert.Equal(0, reading.Take(int.MaxValue));

        Tick(3);
        reading.Take(int.MaxValue);
        Assert.Equal(reading.Expected(_hub.History), reading.Told);
        Assert.All(stalled, watch =>
        {
            watch.Take(int.MaxValue);
            Assert.Equal((NodeErrorCode.Unavailable, NodeErrorReason.MemoryFull, 1UL),
                (watch.End!.Code, watch.End.Reason, watch.Position));
        });
        Assert.Equal(1, _hub.Hub.Count);
    }

    [Fact]
    public void The_queue_of_an_ended_watch_does_not_keep_the_budget()
    {
        _hub.OpenKey("a");
        _hub.WriteAndPublish(("a", new string('x', 6000)));
        _hub.RunUntilQuiet();
        _hub.Hub.EndAll(NodeError.Stopping);
        _hub.RunUntilQuiet();
        _hub.Memory.Level = MemoryLevel.Tight;
        var reading = _hub.OpenKey("a", from: 1);
        Tick(4);
        reading.Take(int.MaxValue);
        Assert.Single(reading.Told);
    }

    [Fact]
    public void Events_that_streams_cannot_send_yet_count_against_the_budget()
    {
        _hub.Memory.Level = MemoryLevel.Tight;
        _hub.Memory.AddUnsentBytes(5000);
        var watch = _hub.OpenKey("a");
        _hub.WriteAndPublish(("a", "1"));
        _hub.RunUntilQuiet();
        Assert.Equal(0, watch.Take(int.MaxValue));

        _hub.Memory.AddUnsentBytes(-5000);
        Tick(1);
        watch.Take(int.MaxValue);
        Assert.Single(watch.Told);
    }

    [Fact]
    public void A_stalled_watcher_stays_while_the_node_has_memory()
    {
        var stalled = _hub.OpenKey("a");
        _hub.WriteAndPublish(("a", new string('x', 6000)));
        Tick(5);
        _hub.Drain();
        Assert.Equal((1, null), (stalled.Told.Count, stalled.End));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_revision_that_does_not_fit_interrupts_the_watch_before_that_revision(bool isLive)
    {
        _hub.Memory.Level = MemoryLevel.Full;
        var watch = isLive ? _hub.Open("a") : null;
        _hub.RunUntilQuiet();
        _hub.WriteAndPublish([.. Enumerable.Range(0, 6).Select(i => ($"a{i}", (string?)new string('x', 1 << 20)))]);
        watch ??= _hub.Open("a", from: 1);
        _hub.Drain();
        Assert.Equal((NodeErrorReason.MemoryFull, 0UL), (watch.End!.Reason, watch.Position));
    }

    private void Tick(int seconds)
    {
        for (var i = 0; i < seconds; i++)
        {
            _hub.Now += TimeSpan.FromSeconds(1);
            _hub.RunUntilQuiet();
        }
    }
}
