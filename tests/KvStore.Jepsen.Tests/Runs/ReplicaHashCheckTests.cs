using KvStore.Client;
using KvStore.Jepsen.Runs;

namespace KvStore.Jepsen.Tests.Runs;

public sealed class ReplicaHashCheckTests
{
    private static readonly KvReplicaStatus Running =
        new(1, 1, "follower", 1, 1, 7, 7, 7, 1, 0, 0, StateHash: "aa", StoppedReason: "");

    [Fact]
    public void A_replica_that_awaits_its_deletion_is_no_problem() =>
        Assert.Null(Compare(Running with { StoppedReason = "it was removed from the group", IsRemoved = true }));

    [Fact]
    public void A_failed_replica_is_a_problem() => Assert.Equal("node 2 stopped its replica of group 1: corrupt",
        Compare(Running with { StoppedReason = "corrupt" }));

    [Fact]
    public void Hashes_must_agree_only_at_the_same_index()
    {
        Assert.Equal("nodes 1 and 2 hold different states of group 1 at index 7",
            Compare(Running with { StateHash = "bb" }));
        Assert.Null(Compare(Running with { StateHash = "bb", AppliedIndex = 8 }));
    }

    private static string? Compare(KvReplicaStatus other) => ReplicaHashCheck.Difference([(1, Running), (2, other)]);
}
