using KvStore.Linearizability.Lists;
using KvStore.Tests;

namespace KvStore.Linearizability.Tests;

/// <summary>The list-append checker on generated and recorded histories, compared with the exhaustive search.</summary>
public sealed class ListAppendHistoriesTests
{
    [Fact]
    public void Valid_histories_pass()
    {
        for (var seed = 0; seed < 200; seed++)
        {
            var result = ListAppendChecker.Check(History.Of(new ListHistories(seed, 2 + (seed % 5)).Generate(200)));

            Assert.True(result.Verdict == Verdict.Linearizable, $"seed {seed}: {result}");
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Histories_with_stale_reads_get_the_verdict_of_the_exhaustive_search(bool hasPuts)
    {
        var (violations, missed) = (0, 0);
        for (var seed = 0; seed < 1500; seed++)
        {
            var history = History.Of(new ListHistories(seed, 3) { StalePercent = 6, HasPuts = hasPuts }.Generate(16));

            var result = ListAppendChecker.Check(history);

            var expected = LinearizabilityChecker.Check(history).Verdict;
            if (expected == Verdict.NotLinearizable) violations++;
            if (hasPuts && result.Verdict == Verdict.Linearizable && expected == Verdict.NotLinearizable) missed++;
            else Assert.True(result.Verdict == expected, $"seed {seed}: {result}");
        }

        Assert.InRange(violations, 300, 1200);
        // The checker may miss a few violations, because real time does not always reveal the order of concurrent
        // unconditional puts.
        Assert.InRange(missed, 0, violations / 50);
    }

    [Fact]
    public void A_long_chain_of_operations_that_depend_on_each_other_is_checked()
    {
        const int perKey = 10;
        var count = TestSize.Of(100_000, 1_000_000);
        Value[] lists = [Value.Absent, "1", "1,2", "1,2,3", "1,2,3,4", "1,2,3,4,5"];
        var operations = new List<Operation>(count);
        var key = "";
        for (var i = 0; i < count; i++)
        {
            if (i % perKey == 0) key = $"k{i}";
            var (before, after) = (lists[i % perKey / 2], lists[(i % perKey / 2) + 1]);
            operations.Add(i % 2 == 0 ? Operation.CompareAndSwap(i % 8, key, before, after, i).Swapped(i + 4)
                : Operation.Get(i % 8, key, i).ReturnedValue(after, i + 4));
        }

        operations[^1] = operations[^1] with { Result = lists[1] };

        var anomaly = Assert.Single(ListAppendChecker.Check(History.Of(operations)).Anomalies);

        Assert.Equal("G-single-realtime", anomaly.Name);
        Assert.Contains(operations[^1], anomaly.Operations);
    }

    [Fact]
    public void A_stale_read_that_puts_all_operations_on_cycles_is_explained_by_a_short_one()
    {
        const int count = 30_000;
        var operations = new ListHistories(seed: 1, keyCount: 50).Generate(count);
        var early = operations.First(o => o is { Kind: OperationKind.Get, Outcome: Outcome.Completed });
        var stale = early with { Client = count, Call = 20L * count, Return = 20L * count };
        operations.Add(stale);

        var anomaly = Assert.Single(ListAppendChecker.Check(History.Of(operations)).Anomalies);

        Assert.Equal("G-single-realtime", anomaly.Name);
        Assert.Equal(2, anomaly.Operations.Count);
        Assert.Contains(stale, anomaly.Operations);
    }

    /// <summary>These histories append texts of the form "x 3 0 y", which they sometimes repeat.</summary>
    [ExternalDataTheory(ExternalData.Histories)]
    [InlineData("kv_c01-bad.jsonl")]
    [InlineData("kv_c10-bad.jsonl")]
    [InlineData("kv_c50-bad.jsonl")]
    public void Recorded_violations_are_found(string file)
    {
        var keys = History.Read(KnownHistories.PathOf(file)).Operations
            .Select(o => o with { Argument = AsList(o.Argument), Result = AsList(o.Result) }).GroupBy(o => o.Key);

        var verdicts = keys.Select(key => ListAppendChecker.Check(UntilRepetition(key)).Verdict);

        Assert.Contains(Verdict.NotLinearizable, verdicts);

        static Value AsList(Value value) => value.IsAbsent ? value : value.Text.Replace("y", "y,");
    }

    /// <summary>Returns the history up to the first call that writes a value for the second time.</summary>
    private static History UntilRepetition(IEnumerable<Operation> operations)
    {
        HashSet<Value> written = [];
        var end = operations.OrderBy(o => o.Call)
            .FirstOrDefault(o => o.Kind != OperationKind.Get && !written.Add(o.Argument))?.Call ?? long.MaxValue;
        return History.Of([.. operations.Where(o => o.Call < end).Select(o => o.Return < end ? o : o.Abandoned(end))]);
    }
}
