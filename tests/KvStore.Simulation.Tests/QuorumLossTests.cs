using KvStore.Tests;

namespace KvStore.Simulation.Tests;

public sealed class QuorumLossTests
{
    public static TheoryData<ulong> Seeds => [.. Enumerable.Range(1, TestSize.Of(2, 8)).Select(seed => (ulong)seed)];

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Category", "Long")]
    public void After_a_recovery_no_older_token_is_accepted_and_no_leased_key_is_orphaned(ulong seed)
    {
        var outcome = Simulator.Run(seed, new SimulationOptions { Workload = "recovery" });
        Assert.True(outcome.Verdict == SimulationVerdict.Passed, outcome.ToString());
        Assert.True(outcome.Counts["groups recovered"] > 0);
    }
}
