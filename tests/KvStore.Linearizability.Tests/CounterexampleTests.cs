using KvStore.Linearizability.Counterexamples;
using KvStore.Tests;

namespace KvStore.Linearizability.Tests;

public sealed class CounterexampleTests
{
    private static readonly Operation WriteOld = Operation.Put(1, "x", "old", call: 0).Returned(at: 10);
    private static readonly Operation WriteNew = Operation.Put(2, "x", "new", call: 20).Returned(at: 30);
    private static readonly Operation StaleRead = Operation.Get(3, "x", call: 40).ReturnedValue("old", at: 60);

    [Fact]
    public void A_stale_read_in_a_long_chain_of_swaps_needs_three_operations()
    {
        List<Operation> chain = [.. Enumerable.Range(0, 5000).Select(i => Operation
            .CompareAndSwap(1, "x", i == 0 ? Value.Absent : Value.Of(i - 1), i, i * 10).Swapped((i * 10) + 5))];
        var read = Operation.Get(2, "x", call: 40_006).ReturnedValue(17, at: 40_008);

        var example = Find([.. chain, read]);

        Assert.True(example.IsMinimal);
        Assert.Equal([chain[17], chain[18], read], example.Operations);
        Assert.Equal([new(chain[17], 1, 17), new(chain[18], 2, 18)], example.Order);
        Assert.Equal("""
            The get of client 2 found "x" = 17, but step 2 had replaced that value with 18 and returned
            before this call began.
            """.ReplaceLineEndings(" "), example.Reason);
    }

    [Fact]
    public void A_write_of_unknown_outcome_needs_the_read_that_saw_it()
    {
        var unknown = Operation.Put(2, "x", "new", call: 20);
        var witness = Operation.Get(4, "x", call: 25).ReturnedValue("new", at: 30);

        var example = Find([WriteOld, unknown, witness, StaleRead]);

        Assert.Equal([WriteOld, unknown, witness, StaleRead], example.Operations);
        Assert.EndsWith("that value with \"new\" before step 3, which returned before this call began.",
            example.Reason);
    }

    [Fact]
    public void Each_cause_has_its_sentence()
    {
        var swap = Operation.CompareAndSwap(2, "x", "old", "a", call: 20).Swapped(at: 50);
        var rival = Operation.CompareAndSwap(3, "x", "old", "b", call: 21).Swapped(at: 51);
        var ownWrite = new Transaction([], [TransactionStep.Put("x", 1), TransactionStep.Get("x")], []);
        var both = new Transaction([new("x", "old"), new("y", Value.Absent)], [], []);
        (List<Operation> History, string Ending)[] cases =
        [
            ([StaleRead], "absent at the start, and no operation wrote the value that it found."),
            ([WriteOld.Failed(10), StaleRead], "was reported to have no effect."),
            ([StaleRead, Operation.Put(1, "x", "old", 70).Returned(80)], "began only after this call had returned."),
            ([WriteOld, swap, rival], "and placing this call before step 2 would contradict another result."),
            ([WriteOld, rival.Mismatched(51)],
                "was not \"old\", but the key is \"old\" after step 1, and no other write can come between them."),
            ([WriteOld, StaleRead.ReturnedValue(Value.Absent, 60)],
                "step 1 had set the key to \"old\" and returned before this call began."),
            ([Operation.Transact(1, ownWrite, 0).ReturnedResult(new(TransactionBranch.Then, [default, new(2)]), 5)],
                "contradicts its own writes."),
            ([WriteOld, Operation.Transact(2, both, 20).ReturnedResult(new(TransactionBranch.Else, []), 25)],
                "took its else branch, but all its conditions hold after step 1."),
        ];
        foreach (var (history, ending) in cases)
        {
            var example = Find(history);
            Assert.EndsWith(ending, example.Reason);
            Assert.Equal(history, example.Operations);
        }
    }

    [Fact]
    public void Appends_give_an_excerpt_of_the_whole_order()
    {
        var appends = Enumerable.Range(0, 30).Select(i => Operation.Append(1, "x", $"{i},", i).Returned(i));

        var example = Find([.. appends, StaleRead.ReturnedValue("0,1,", 60)]);

        Assert.False(example.IsMinimal);
        Assert.Equal([3, 26, 27, 28, 29, 30], example.Order.Select(step => step.Number));
        Assert.Contains("step 3 had replaced that value with \"0,1,2,\"", example.Reason);
    }

    [Fact]
    public void A_violation_without_an_order_is_still_reduced()
    {
        var history = History.Of([WriteOld, WriteNew, StaleRead]);
        var violation = LinearizabilityChecker.Check(history).Violation! with
        {
            LongestPrefix = [], CutShort = UndecidedReason.Time,
        };
        Assert.Equal(history.Operations, Counterexample.Of(violation, history).Operations);
    }

    [Fact]
    public void No_subset_of_a_valid_history_is_a_counterexample()
    {
        for (var seed = 0; seed < 120; seed++)
        {
            var legal = new HistoryGenerator(seed).Legal(Shape(seed)).OrderBy(operation => operation.Call).ToList();
            foreach (var operation in legal.Where(each => each.Outcome is Outcome.Completed))
                Assert.True(Reduction.Find(legal, operation, []) is null, $"seed {seed}: {operation}");
        }
    }

    [Fact]
    public void Random_violations_are_reduced_to_a_few_operations()
    {
        List<Counterexample> examples = [];
        for (var seed = 0; seed < 600; seed++)
        {
            var generator = new HistoryGenerator(seed);
            var history = History.Of(generator.Mutated(generator.Legal(Shape(seed)), Shape(seed)));
            if (LinearizabilityChecker.Check(history).Violation is { } violation)
                examples.Add(Counterexample.Of(violation, history));
        }

        Assert.InRange(examples.Count, 100, 600);
        Assert.All(examples.Where(each => each.Offending.Transaction is null), each => Assert.NotNull(each.Key));
        Assert.InRange(examples.Count(each => each is { IsMinimal: true, Operations.Count: <= 6 }),
            examples.Count * 3 / 4, examples.Count);
    }

    [ExternalDataFact(ExternalData.Histories)]
    public void Every_known_illegal_history_has_a_short_counterexample()
    {
        foreach (var (file, _, verdict) in KnownHistories.All())
        {
            if (verdict is not Verdict.NotLinearizable) continue;
            var result = LinearizabilityChecker.Check(History.Read(KnownHistories.PathOf(file)));
            var example = Counterexample.Of(result.Violation!, result.History);
            Assert.Contains(result.Operation, example.Operations);
            Assert.InRange(example.Operations.Count, 1, 30);
        }
    }

    private static HistoryShape Shape(int seed) => new()
    {
        Operations = 16, Clients = 3, Keys = 1 + (seed % 2), Values = seed % 3 * 2, UnknownPercent = 10,
        FailedPercent = 5,
        Kinds = [OperationKind.Get, OperationKind.Put, OperationKind.CompareAndSwap, OperationKind.Delete,
            seed % 5 < 2 ? OperationKind.Transaction : OperationKind.Get],
    };

    private static Counterexample Find(List<Operation> operations)
    {
        var result = LinearizabilityChecker.Check(History.Of(operations));
        return Counterexample.Of(result.Violation!, result.History);
    }
}
