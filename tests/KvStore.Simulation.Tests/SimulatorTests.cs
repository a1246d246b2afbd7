namespace KvStore.Simulation.Tests;

public class SimulatorTests
{
    private static readonly SimulationOptions Short = new() { Duration = TimeSpan.FromSeconds(10) };

    [Fact]
    public void A_seed_gives_the_same_trace_twice()
    {
        var (one, other) = (Simulator.Run(7, Short), Simulator.Run(7, Short));
        Assert.Equal((SimulationVerdict.Passed, one.TraceHash), (other.Verdict, other.TraceHash));
        Assert.NotEqual(one.TraceHash, Simulator.Run(8, Short).TraceHash);
    }

    [Fact]
    public void A_run_counts_what_it_did()
    {
        var outcome = Simulator.Run(9, Short);
        Assert.True(outcome.Operations > 100, outcome.ToString());
        Assert.InRange(outcome.Faults, 1, outcome.FaultsPlanned);
        Assert.True(outcome.Simulated > Short.Duration);
    }

    [Fact]
    public void A_trace_can_be_read()
    {
        var trace = new StringWriter();
        Simulator.Run(7, Short with { Trace = trace });
        Assert.Contains("fault 0", trace.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Keyspaces_are_created_compacted_and_dropped_under_faults_and_moves()
    {
        var outcome = Simulator.Run(1, Short with { Workload = "keyspaces", Clients = 4, MovesRanges = true });
        Assert.True(outcome.Verdict == SimulationVerdict.Passed, outcome.ToString());
        foreach (var count in (string[])["keyspaces created", "requested compactions", "keyspaces dropped",
            "keyspaces with their own locks"])
            Assert.True(outcome.Counts.GetValueOrDefault(count) > 0, count);
    }

    [Fact]
    public void A_folded_and_required_field_is_enforced_under_faults_and_moves()
    {
        var outcome = Simulator.Run(1, Short with { Workload = "index-options", Clients = 4, MovesRanges = true });
        Assert.True(outcome.Verdict == SimulationVerdict.Passed, outcome.ToString());
        foreach (var count in (string[])["incomplete records refused", "duplicates refused"])
            Assert.True(outcome.Counts.GetValueOrDefault(count) > 0, count);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Writes_are_checked_although_a_tiny_index_budget_compacts_them_at_once()
    {
        var outcome = Simulator.Run(31, new SimulationOptions
        {
            Duration = TimeSpan.FromSeconds(15), Workload = "cross", PagesIndex = true, MovesRanges = true,
        });
        Assert.True(outcome.Verdict == SimulationVerdict.Passed, outcome.ToString());
    }

    [Fact]
    public void Forwarded_calls_are_served_at_most_once_under_faults()
    {
        var outcome = Simulator.Run(2, Short with { Workload = "register,counter", Forwards = true });
        Assert.True(outcome.Verdict == SimulationVerdict.Passed, outcome.ToString());
        Assert.InRange(outcome.Counts["calls forwarded in frames"], 100, long.MaxValue);
    }

    [Fact]
    public void Watches_tell_what_was_committed_under_faults()
    {
        var outcome = Simulator.Run(3, Short with { Workload = "watch", Duration = TimeSpan.FromSeconds(4) });
        Assert.Equal(SimulationVerdict.Passed, outcome.Verdict);
        Assert.True(outcome.Operations > 300, outcome.ToString());
    }

    [Fact]
    public void Elections_have_one_leader_at_a_time_under_faults()
    {
        var outcome = Simulator.Run(3, Short with { Workload = "election" });
        Assert.True(outcome.Verdict == SimulationVerdict.Passed, outcome.ToString());
        Assert.True(outcome.Counts["campaigns won"] > 10 && outcome.Counts["proclamations"] > 10, outcome.ToString());
    }

    [Fact]
    public void Transactions_across_groups_keep_their_guarantees_under_faults()
    {
        var options = new SimulationOptions { Workload = "cross", Clients = 28, Duration = TimeSpan.FromSeconds(3) };
        var outcome = Simulator.Run(3, options);
        Assert.True(outcome.Verdict == SimulationVerdict.Passed, outcome.ToString());
        Assert.InRange(outcome.Counts["cross-group commits"], 40, long.MaxValue);
        Assert.All(["ordered", "parallel"], protocol => Assert.True(outcome.Counts[$"{protocol} transactions"] > 0));
        Assert.Equal(outcome.TraceHash, Simulator.Run(3, options).TraceHash);
    }
}
