using KvStore.Jepsen.Workloads.Serializability;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Workloads.Serializability;

public sealed class SerialOrderSearchTests
{
    private static readonly Step.Query CountSeat =
        new(new GeneratedIndex("seats", IndexKind.Global), Tenant: null, From: 1, Through: 1, IsCount: true);

    [Theory]
    [InlineData("0", Verdict.NotLinearizable)]
    [InlineData("1", Verdict.Linearizable)]
    public void Only_one_of_two_concurrent_bookings_finds_the_seat_free(string secondCount, Verdict expected)
    {
        var first = Call(0, 10, (CountSeat, "0"), (new Step.Put("g/a/0", """{"seat":1}"""), ""));
        var second = Call(0, 10, (CountSeat, secondCount), (new Step.Put("g/a/1", """{"seat":1}"""), ""));

        Assert.Equal(expected, VerdictOf(second, first));
    }

    [Theory]
    [InlineData(10, Verdict.Linearizable)]
    [InlineData(11, Verdict.NotLinearizable)]
    public void A_read_may_miss_a_write_only_if_they_overlap(long readBegan, Verdict expected)
    {
        var write = Call(0, 10, (new Step.Put("gn0", "1"), ""));
        var read = Call(readBegan, 20, (new Step.Get("gn0"), "[]"));

        Assert.Equal(expected, VerdictOf(write, read));
    }

    [Theory]
    [InlineData("[]", "[]", Verdict.Linearizable)]
    [InlineData("[]", "[gn0=1]", Verdict.Linearizable)]
    [InlineData("[gn0=1]", "[]", Verdict.NotLinearizable)]
    [InlineData("[gn0=1]", "[gn0=2]", Verdict.NotLinearizable)]
    public void A_call_with_an_unknown_outcome_takes_effect_at_most_once(string early, string late, Verdict expected)
    {
        var increment = Call(0, 0, (new Step.Increment("gn0", Delta: 1, IsBlind: true), ""));
        increment.IsUnknown = true;

        var earlyRead = Call(10, 20, (new Step.Get("gn0"), early));
        var lateRead = Call(30, 40, (new Step.Get("gn0"), late));

        Assert.Equal(expected, VerdictOf(increment, earlyRead, lateRead));
    }

    [Theory]
    [InlineData(null, Verdict.NotLinearizable)]
    [InlineData("UniqueViolation", Verdict.Linearizable)]
    public void A_unique_index_refuses_the_second_record_with_a_code(string? refusal, Verdict expected)
    {
        var first = Call(0, 10, (new Step.Put("g/a/0", """{"code":1}"""), ""));
        var second = Call(0, 10, (new Step.Put("g/a/1", """{"code":1}"""), ""));
        second.Refusal = refusal;

        Assert.Equal(expected, new SerialOrderSearch([first, second], hasUniqueCodes: true).Run().Verdict);
    }

    [Theory]
    [InlineData(nameof(CounterLeases.Kept), true, "gn0=2@7")]
    [InlineData(nameof(CounterLeases.Detached), true, "gn0=2")]
    [InlineData(nameof(CounterLeases.Detached), false, "gn0=2@7")]
    [InlineData(nameof(CounterLeases.KeptOrDetached), true, "gn0=2", "gn0=2@7")]
    public void Only_a_blind_increment_before_the_upgrade_detaches_a_lease(string leases, bool isBlind,
        params string[] expected)
    {
        var put = Call(0, 1, (new Step.Put("gn0", "1") { Lifetime = new Lifetime(Lease: 7) }, ""));
        var increment = Call(2, 3, (new Step.Increment("gn0", Delta: 1, isBlind), isBlind ? "" : "2"));
        increment.CounterLeases = Enum.Parse<CounterLeases>(leases);

        var read = new Step.Branch([], [new Step.Get("gn0")], []);
        string[] entries = ["gn0=2", "gn0=2@7"];
        var accepted = entries.Where(entry =>
            VerdictOf(put, increment, Call(4, 5, (read, $"True([{entry}])"))) == Verdict.Linearizable);

        Assert.Equal(expected, accepted);
    }

    private static GeneratedCall Call(long began, long ended, params (Step Step, string Result)[] steps) => new()
    {
        Began = began,
        Ended = ended,
        Steps = [.. steps.Select(pair => pair.Step)],
        Results = [.. steps.Select(pair => pair.Result)],
    };

    private static Verdict VerdictOf(params GeneratedCall[] calls) =>
        new SerialOrderSearch(calls, hasUniqueCodes: false).Run().Verdict;
}
