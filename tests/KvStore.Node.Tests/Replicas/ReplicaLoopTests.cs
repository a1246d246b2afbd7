using KvStore.Node.Consensus;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Replicas;

public sealed class ReplicaLoopTests
{
    /// <summary>
    /// The loop must not process an input with a clock reading from before the input arrived. A follower would then
    /// date a heartbeat too early, and its promise not to vote could expire before the leader's lease.
    /// </summary>
    [Fact]
    public void What_comes_in_after_the_look_at_the_clock_waits_for_the_next_turn()
    {
        var time = new PausedAtTheClock();
        var loop =
            new ReplicaLoop(0, time, null!, null!, TimeSpan.FromMilliseconds(100),
                new NodeFailure(NullLogger.Instance));
        var drain = new GracefulShutdown(1, new MonotonicTime(1_000_000));
        time.Meanwhile = () => loop.Post(LoopInput.BeginDrain(drain));
        loop.Run();
        Assert.False(drain.Completion.IsCompleted);
        loop.Run();
        Assert.True(drain.Completion.IsCompleted);
    }

    private sealed class PausedAtTheClock : ITimeSource
    {
        public Action? Meanwhile { get; set; }

        public MonotonicTime Now
        {
            get
            {
                var (now, meanwhile) = (new MonotonicTime(1), Meanwhile);
                Meanwhile = null;
                meanwhile?.Invoke();
                return now;
            }
        }
    }
}
