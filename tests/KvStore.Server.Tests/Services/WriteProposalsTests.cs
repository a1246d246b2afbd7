using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Keys;
using KvStore.Server.Telemetry;
using KvStore.Server.Time;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Services;

public sealed class WriteProposalsTests
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromMinutes(1);

    private readonly WriteCompletions _completions =
        new(new CallRecorder(new SlowCalls(NullLogger.Instance), new BootTimeSource()));
    private readonly ManualTimer _timer = new();

    /// <summary>
    /// Each caller waits for its write before it starts the next write, as real callers do. The case with one caller is
    /// the strictest, because no other caller's write can trigger the proposal of a write that was overlooked.
    /// </summary>
    [Theory, InlineData(1), InlineData(4), InlineData(9)]
    [Trait("Category", "Long")]
    public void Every_write_is_proposed_once_whoever_adds_it_when(int callers)
    {
        const int WritesPerCaller = 20_000;
        var proposals = new WriteProposals(static write =>
        {
            Interlocked.Increment(ref ((CountedWrite)write).Proposed);
            ThreadPool.UnsafeQueueUserWorkItem(
                static write => write.Failed(new NodeError(NodeErrorCode.NotLeader, "moved")), (CountedWrite)write,
                preferLocal: false);
        }, _timer);
        var writes = new CountedWrite[callers, WritesPerCaller];
        var forgotten = 0;
        var threads = Enumerable.Range(0, callers).Select(caller => new Thread(() =>
        {
            for (var i = 0; i < WritesPerCaller && Volatile.Read(ref forgotten) == 0; i++)
            {
                var write = writes[caller, i] = new CountedWrite(_completions);
                proposals.Add(write);
                if (!SpinWait.SpinUntil(() => Volatile.Read(ref write.Proposed) > 0, TimeLimit))
                    Interlocked.Increment(ref forgotten);
            }
        })).ToList();
        foreach (var thread in threads) thread.Start();
        foreach (var thread in threads) thread.Join();
        Assert.Equal(0, forgotten);
        foreach (var write in writes) Assert.Equal(1, write.Proposed);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void While_fewer_wait_than_are_under_way_they_wait_for_an_outcome_but_not_for_ever(bool hasOutcome)
    {
        var proposals =
            new WriteProposals(static write => Interlocked.Increment(ref ((CountedWrite)write).Proposed), _timer);
        var (first, second, third) = (new CountedWrite(_completions), new CountedWrite(_completions),
            new CountedWrite(_completions));
        Propose(first);
        Propose(second);
        Assert.Null(_timer.Due);
        proposals.Add(third);
        Assert.Equal(WriteProposals.WaitMax, _timer.Due);
        Assert.Equal(0, third.Proposed);
        if (hasOutcome) first.Failed(new NodeError(NodeErrorCode.NotLeader, "moved"));
        else _timer.Fire();
        AwaitProposal(third);

        void Propose(CountedWrite write)
        {
            proposals.Add(write);
            AwaitProposal(write);
        }
    }

    [Fact]
    public void Writes_that_wait_for_locks_hold_back_no_other_write()
    {
        var proposals =
            new WriteProposals(static write => Interlocked.Increment(ref ((CountedWrite)write).Proposed), _timer);
        var writes = Enumerable.Range(0, 4).Select(_ => new CountedWrite(_completions)).ToList();
        foreach (var write in writes)
        {
            proposals.Add(write);
            Assert.Null(_timer.Due);
            AwaitProposal(write);
            write.BeginsToWait();
        }
        foreach (var write in writes) write.Failed(new NodeError(NodeErrorCode.NotLeader, "moved"));
    }

    [Fact]
    public void On_long_links_a_write_waits_only_for_the_spacing_of_entries()
    {
        var proposals =
            new WriteProposals(static write => Interlocked.Increment(ref ((CountedWrite)write).Proposed), _timer);
        var distance = TimeSpan.FromMilliseconds(60);
        proposals.RoundTrips.Publish([new(default, distance, distance)]);
        foreach (var write in (CountedWrite[])[new(_completions), new(_completions)])
        {
            proposals.Add(write);
            AwaitProposal(write);
        }

        proposals.Add(new CountedWrite(_completions));

        Assert.Equal(TimeSpan.FromMilliseconds(2), _timer.Due);
    }

    private static void AwaitProposal(CountedWrite write) =>
        Assert.True(SpinWait.SpinUntil(() => Volatile.Read(ref write.Proposed) == 1, TimeLimit));

    private sealed class CountedWrite : UnaryWrite
    {
        public int Proposed;

        [System.Diagnostics.CodeAnalysis.SetsRequiredMembers]
        public CountedWrite(WriteCompletions completions)
            : base(completions)
        {
            (Commands, Deadline) = (default, new MonotonicTime(long.MaxValue));
        }

        public override void Complete()
        {
        }
    }

    /// <summary>A clock with one timer, which the test fires manually.</summary>
    private sealed class ManualTimer : TimeProvider, ITimer
    {
        private Action? _callback;

        public TimeSpan? Due { get; private set; }

        public void Fire() => _callback!();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            _callback = () => callback(state);
            return this;
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            Due = dueTime;
            return true;
        }

        public void Dispose()
        {
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
