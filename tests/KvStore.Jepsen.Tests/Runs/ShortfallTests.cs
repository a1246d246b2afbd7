using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Runs;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Runs;

public sealed class ShortfallTests
{
    private const string Overload = "the clients were stalled";

    [Theory]
    [InlineData(UndecidedReason.Time, "ran out of time")]
    [InlineData(UndecidedReason.Memory, "ran out of memory")]
    public void A_search_that_gave_up_names_its_limit(UndecidedReason reason, string limit)
    {
        var text = Shortfall.OfChecker([new UndecidedKeys(["a"], reason)]).Explain(overload: null, []);
        Assert.Contains(limit, text);
        Assert.Contains("fewer operations", text);
    }

    [Fact]
    public void A_run_without_a_fault_needs_more_time() =>
        Assert.Contains("longer --time", new Shortfall(ShortfallKind.TooShort, "no kill").Explain(overload: null, []));

    [Fact]
    public void Overload_explains_failed_calls_but_not_a_node_that_exited()
    {
        Assert.Contains(Overload, new Shortfall(ShortfallKind.Unavailable, "no cas succeeded").Explain(Overload, []));
        Assert.DoesNotContain(Overload, new Shortfall(ShortfallKind.Error, "node 1 exited").Explain(Overload, []));
    }

    [Fact]
    public void Without_overload_the_most_frequent_error_is_quoted()
    {
        Entry[] entries = [Failed("rare"), Failed(null), Failed("no leader"), Failed("no leader")];
        Assert.Contains("error was: no leader.",
            new Shortfall(ShortfallKind.Unavailable, "no cas succeeded").Explain(overload: null, entries));

        static Entry Failed(string? error) => new() { Client = 1, Key = "a", Op = "cas", Call = 0, Error = error };
    }

    [Theory]
    [InlineData(5, 50, null)]
    [InlineData(30, 0, "the clients were stalled for 30% of the time")]
    [InlineData(0, 95, "threads waited for a CPU for 95% of the time")]
    public void Either_measure_shows_overload(int late, int waiting, string? evidence) => Assert.Equal(evidence,
        OverloadProbe.Describe(TimeSpan.FromSeconds(100), TimeSpan.FromSeconds(late), TimeSpan.FromSeconds(waiting)));
}
