using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Reports;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Reports;

public sealed class CallGapsTests
{
    [Fact]
    public void A_gap_spans_the_failures_until_the_next_success_and_names_its_faults()
    {
        Fault[] faults =
            [new("kill", "kill node 2", 900_000_000) { End = 2_000_000_000 }, new("pause", "later", 9_000_000_000)];
        Entry[] entries = [Call(0, 5), Call(1000, 1400, Outcome.Unknown), Call(1500, 1600, Outcome.Failed),
            Call(1700, 2250), Call(2300, 2310)];

        Assert.Equal("cas put: 1.25 s at 1.0 s, during kill node 2",
            CallGaps.Of(entries, faults, "cas+lock").Single().ToString());
    }

    [Fact]
    public void A_slow_call_is_a_gap_although_other_calls_succeed_meanwhile() =>
        Assert.Equal(3000, GapOf(Call(0, 3000), Call(1000, 1001), Call(2000, 2001)).Length.TotalMilliseconds);

    [Fact]
    public void Time_without_calls_is_no_gap() =>
        Assert.Equal(20,
            GapOf(Call(0, 5), Call(5000, 5020, Outcome.Failed), Call(9000, 9005)).Length.TotalMilliseconds);

    [Fact]
    public void A_refused_fenced_write_is_an_answer() =>
        Assert.Equal(5, GapOf(Call(0, 5, Outcome.Failed) with { Op = "write" }, Call(800, 805) with { Op = "write" })
            .Length.TotalMilliseconds);

    [Fact]
    public void A_fenced_write_that_finds_no_leader_is_no_answer() => Assert.Equal(805,
        GapOf(Call(0, 5, Outcome.Failed) with { Op = "write", IsOutage = true }, Call(800, 805) with { Op = "write" })
            .Length.TotalMilliseconds);

    [Fact]
    public void A_gap_lasts_while_the_clients_attempt_only_other_calls_in_vain()
    {
        Entry[] entries = [Call(0, 5, Outcome.Failed), Call(10, 2010, Outcome.Failed) with { Op = "get" },
            Call(2020, 4020, Outcome.Failed) with { Op = "get" }, Call(4030, 4035) with { Op = "get" },
            Call(4100, 4105)];

        Assert.Equal([4025, 4105], CallGaps.Of(entries, [], "etcd").Select(gap => gap.Length.TotalMilliseconds));
    }

    [Fact]
    public void A_gap_that_never_closed_is_a_lower_bound() =>
        Assert.Equal("cas put: at least 900 ms at 0.1 s",
            GapOf(Call(0, 5), Call(100, 500, Outcome.Failed), Call(600, 1000, Outcome.Failed)).ToString());

    [Fact]
    public void Each_workload_has_its_own_kinds_of_call()
    {
        Entry[] entries = [Call(0, 5), Call(0, 7) with { Workload = "watch" },
            Call(0, 9) with { Workload = "lock", Op = "acquire" }];

        Assert.Equal([("cas", "put", false), ("lock", "acquire", true), ("watch", "put", false)],
            CallGaps.Of(entries, [], "cas+lock+watch").Select(gap => (gap.Workload, gap.Op, gap.WaitsForOthers)));
    }

    private static CallGap GapOf(params Entry[] entries) => CallGaps.Of(entries, [], "cas").Single();

    private static Entry Call(long fromMilliseconds, long toMilliseconds, Outcome outcome = Outcome.Completed) => new()
    {
        Client = 1, Key = "k", Op = "put", Call = fromMilliseconds * 1_000_000, Return = toMilliseconds * 1_000_000,
        Outcome = outcome,
    };
}
