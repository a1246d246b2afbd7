using KvStore.Node.Membership;
using KvStore.Raft;

namespace KvStore.Node.Tests.Replicas;

public class CatchUpTrackerTests
{
    [Theory]
    [InlineData(9, 5, false), InlineData(10, 5, true), InlineData(14, 15, false), InlineData(15, 15, true)]
    public void A_learner_is_close_behind_with_the_log_of_a_while_ago_and_the_entry_that_added_it(
        ulong held, ulong added, bool isClose)
    {
        var behindMax = TimeSpan.FromSeconds(1);
        var marks = new CatchUpTracker(behindMax);
        var now = default(MonotonicTime) + behindMax;
        marks.Note(new LogIndex(10), default);
        marks.Note(new LogIndex(20), now);
        Assert.Equal(isClose, marks.IsCloseBehind(new LogIndex(held), new LogIndex(added), now));
    }
}
