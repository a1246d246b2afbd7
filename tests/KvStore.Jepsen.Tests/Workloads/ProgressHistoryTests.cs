using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Workloads.Liveness;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Workloads;

/// <summary>All times are in seconds. A call may take 10 s, and a watch may lag by 15 s.</summary>
public sealed class ProgressHistoryTests
{
    private const long Second = 1_000_000_000;
    private const string Hang = "got no response for 11 s", Internal = "failed with an internal error";
    private const string Withheld = "stayed open for 15 s without the put of line 0";

    [Theory]
    [InlineData(2, 10, null)]
    [InlineData(2, 11, Hang)]
    [InlineData(null, 11, Hang)]
    [InlineData(1, 11, null)]
    public void A_call_returns_by_its_deadline_unless_its_node_is_frozen(int? node, int seconds, string? expected) =>
        Check(expected, Fault("freeze", 1, 0, 12), Put(node, 1, 1 + seconds) with { Outcome = Outcome.Unknown });

    [Fact]
    public void A_fault_that_begins_after_the_deadline_is_no_excuse() =>
        Check("got no response for 13 s", Fault("freeze", 1, 11, 12), Put(1, 0, 13));

    [Fact]
    public void A_fault_of_unknown_extent_excuses_every_node() => Check(null, Fault("kill", null, 0, 5), Put(2, 1, 12));

    [Theory]
    [InlineData(2, true, Internal)]
    [InlineData(2, false, null)]
    [InlineData(1, true, null)]
    public void A_healthy_node_reports_no_internal_error(int node, bool isInternal, string? expected) => Check(expected,
        Fault("stall", 1, 0, 5),
        Put(node, 1, 2) with { Outcome = Outcome.Unknown, Out = new JsonObject { ["internal"] = isInternal } });

    [Theory]
    [InlineData(15, null)]
    [InlineData(21, "never succeeded during the fault of line 0")]
    public void Calls_succeed_again_before_a_long_fault_is_over(int successAt, string? expected) => Check(expected,
        Fault("freeze", 1, 0, 20), Put(2, 1, 2) with { Outcome = Outcome.Unknown }, Put(2, successAt, successAt));

    [Theory]
    [InlineData("stall", 30, 5, 18, null)] // The watch advances.
    [InlineData("stall", 30, 6, 18, null)] // The watch delivers a later put.
    [InlineData("stall", 21, 4, 18, null)] // The watch is closed in time.
    [InlineData("stall", 30, 4, 18, Withheld)] // The watch delivers only an earlier put.
    [InlineData("stall", 30, 5, 22, Withheld)] // The watch advances too late.
    [InlineData("freeze", 30, 5, 22, null)] // The client needs extra time to detect an unresponsive node.
    public void A_watch_advances_or_is_closed(string nemesis, int closedAt, int value, int arrival, string? expected) =>
        Check(expected, Fault(nemesis, 1, 2, 22), Put(2, 5, 6), Watch(1, closedAt, (arrival, value)));

    [Fact]
    public void A_watch_owes_no_earlier_put_and_none_of_another_keyspace() =>
        Check(null, Put(2, 1, 3), Put(2, 5, 6) with { Key = "etcd" }, Watch(2, 30));

    [Theory]
    [InlineData(15, null)]
    [InlineData(16, "got no response for 16 s")]
    public void A_watch_starts_or_is_closed(int closedAt, string? expected) => Check(expected, Watch(null, closedAt));

    [Fact]
    public void The_verdict_names_the_line_the_API_and_the_node()
    {
        var file = Path.GetTempFileName();
        try
        {
            using (var stream = File.Create(file)) HistoryFile.Write(stream, [Put(2, 0, 1), Put(2, 1, 87)]);
            Assert.Equal("NotLinearizable: the cluster did not make progress\n"
                + "line 2: probe-put through http at node 2 got no response for 86 s",
                ProgressHistory.Judge(file, default).Text);
        }
        finally
        {
            File.Delete(file);
        }
    }

    private static void Check(string? expected, params Entry[] history) => Assert.Equal(expected,
        ProgressHistory.Violations(history, new(TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(15)))
            .Select(violation => violation.Problem).SingleOrDefault());

    private static Entry Put(int? node, int call, int end) => new()
    {
        Client = 1, Key = "default", Op = ProgressHistory.Put, Call = call * Second, Return = end * Second,
        In = new JsonObject { ["api"] = "http", ["node"] = node }, Outcome = Outcome.Completed,
    };

    private static Entry Fault(string nemesis, int? node, int begin, int end) =>
        Put(null, begin, end) with { Op = ProgressHistory.Fault, Key = nemesis, In = node };

    private static Entry Watch(int? ready, int end, params (int Arrival, int Value)[] changes) => Put(1, 0, end) with
    {
        Op = ProgressHistory.Watch,
        Out = new JsonObject
        {
            ["ready"] = ready * Second,
            ["changes"] =
                new JsonArray([.. changes.Select(each => new JsonArray(each.Arrival * Second, each.Value * Second))]),
        },
    };
}
