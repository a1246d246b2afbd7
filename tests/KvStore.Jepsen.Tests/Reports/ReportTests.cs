using System.Xml.Linq;
using KvStore.Client;
using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Reports;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Reports;

public sealed class ReportTests
{
    private static readonly GroupMap Groups = GroupMap.From(new KvClusterMap("", 1, 1, [], [],
        [new KvRangePlace(1, 1, 11, "default", new KvRange("", "n")),
            new KvRangePlace(2, 1, 12, "default", new KvRange("n", ""))]));

    [Fact]
    public void The_chart_is_well_formed_and_shades_each_fault()
    {
        var faults =
            new[] { new Fault("kill", "kill <node> 1", 1_000_000_000) { End = 2_000_000_000 },
                new Fault("pause", "pause node 2", 3_000_000_000) };
        var chart =
            XDocument.Parse(
                LatencyChart.Draw(
                    [Put("a", 0, 5_000_000), Put("a", 900_000_000, 4_000_000_000) with { Outcome = Outcome.Unknown }],
                    faults));
        var shaded = chart.Descendants().Where(e => (string?)e.Attribute("class") == "fault").ToList();
        Assert.Equal(["kill <node> 1, 1.0 s", "pause node 2, 3.0 s"], shaded.Select(e => e.Value));
        Assert.Equal([1, 0, 1], ((string[])["completed", "failed", "unknown"]).Select(name => Dots(chart, name)));
    }

    [Fact]
    public void The_chart_keeps_one_slow_call_among_many_fast_ones()
    {
        var entries = Enumerable.Repeat(Put("a", 0, 1_000_000), 20_000).ToList();
        entries.Insert(10_001, Put("a", 0, 900_000_000));
        Assert.Equal(2, Dots(XDocument.Parse(LatencyChart.Draw(entries, [])), "completed"));
    }

    [Fact]
    public void A_chart_of_nothing_is_well_formed() => XDocument.Parse(LatencyChart.Draw([], []));

    [Fact]
    public void Failover_ends_with_the_first_acknowledged_write_of_the_group_that_was_called_after_the_kill()
    {
        var fault = new Fault("kill", "kill node 1", 1_000_000_000) { LeaderlessGroups = [12] };
        Entry[] entries =
        [
            Put("x", 900_000_000, 1_100_000_000),
            Put("a", 1_000_000_000, 1_200_000_000),
            Put("x", 1_100_000_000, 1_300_000_000) with { Outcome = Outcome.Failed },
            Put("x", 1_200_000_000, 1_700_000_000),
            Put("x", 1_900_000_000, 1_950_000_000),
        ];
        Assert.Equal([TimeSpan.FromMilliseconds(700)], FailoverTimes.Of([fault], entries, Groups).Times);
    }

    [Fact]
    public void A_fault_is_over_when_every_group_that_is_asked_answers_again()
    {
        var fault = new Fault("packets", "all nodes apart", 1_000_000_000) { End = 2_000_000_000 };
        // The limit depends on whether the machine is busy.
        var late = RecoveryTimes.Allowed + TimeSpan.FromSeconds(1.5);
        Entry[] entries =
        [
            Put("a", 1_500_000_000, 2_100_000_000),
            Put("x", 1_500_000_000, 7_000_000_000) with { Outcome = Outcome.Failed },
            Put("x", 7_000_000_000, 2_000_000_000 + (long)late.TotalNanoseconds),
        ];
        var recovery = RecoveryTimes.Of([fault], entries, Groups);
        Assert.Equal(late, recovery.Max);
        Assert.Contains(".5 s after the end of \"all nodes apart\"", recovery.Problem, StringComparison.Ordinal);
    }

    [Fact]
    public void How_soon_calls_succeed_again_is_not_told_of_a_group_that_nobody_asked_or_that_met_the_next_fault()
    {
        var fault = new Fault("kill", "kill node 1", 1_000_000_000) { End = 2_000_000_000 };
        var next = new Fault("kill", "kill node 2", 4_000_000_000) { End = 20_000_000_000 };
        Entry[] entries = [Put("a", 2_000_000_000, 2_300_000_000), Put("x", 2_100_000_000, 19_000_000_000),
            Put("x", 20_100_000_000, 20_200_000_000), Put("a", 30_000_000_000, 30_100_000_000)];
        Assert.Equal([TimeSpan.FromMilliseconds(100), TimeSpan.FromMilliseconds(300)],
            RecoveryTimes.Of([fault, next], entries, Groups).Times.Select(t => t.Time));
    }

    private static int Dots(XDocument chart, string outcome) => chart.Descendants()
        .Single(e => (string?)e.Attribute("class") == outcome).Attribute("d")!.Value.Count(c => c == 'M');

    private static Entry Put(string key, long call, long end) =>
        new() { Client = 1, Key = key, Op = "put", In = "v", Call = call, Return = end, Outcome = Outcome.Completed };
}
