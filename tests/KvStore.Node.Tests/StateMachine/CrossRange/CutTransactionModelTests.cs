using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Node.Tests.StateMachine.Updates;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Transactions;
using KvStore.Tests;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.CrossRange;

/// <summary>
/// A transaction returns the same result and leaves the same data regardless of how its keyspace is split.
/// </summary>
public sealed class CutTransactionModelTests
{
    private static readonly string[] Keys = ["a", "c/1", "c/2", "g", "h/1", "m", "n", "p/1", "s", "t", "z"];

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, TestSize.Of(1, 3))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Random_transactions_behave_as_in_one_range(int seed)
    {
        var random = new Random(seed);
        using var whole = new GroupSet(("", 1));
        using var oneGroup = new GroupSet(("", 1), ("g", 1), ("n", 1), ("t", 1));
        using var threeGroups = new GroupSet(("", 2), ("g", 3), ("n", 2), ("t", 1));
        using var parallel = new GroupSet(("", 2), ("g", 3), ("n", 2), ("t", 1));
        var fallbacks = 0;
        parallel.BeforeStep = threeGroups.BeforeStep = group =>
        {
            if (random.Next(40) != 0) return;
            group.Checkpoint();
            group.CrashAndRecover();
        };
        var outcomes = new HashSet<(CommandStatus, bool)>();
        for (var i = 0; i < 300; i++)
        {
            var transaction = NextValid(random);
            var expected = whole.Write("a", Txn.Command(transaction));
            Assert.Equal(Describe(expected), Describe(oneGroup.Write("a", Txn.Command(transaction))));
            Assert.Equal(Describe(expected), Describe(threeGroups.Commit(transaction)));
            Assert.Equal(Keys.Select(whole.Get), Keys.Select(oneGroup.Get));
            Assert.Equal(Keys.Select(whole.Get), Keys.Select(threeGroups.Get));
            var attempt = parallel.PrepareInParallel(transaction);
            if (attempt is null) fallbacks++;
            Assert.Equal(Describe(expected),
                Describe(attempt is null ? parallel.Commit(transaction) : parallel.Decide(attempt.Value)));
            Assert.Equal(Keys.Select(whole.Get), Keys.Select(parallel.Get));
            outcomes.Add((expected.Status, expected.Flag));
        }
        Assert.InRange(fallbacks, 0, 15);
        Assert.InRange(outcomes.Count, 3, 4);
        Assert.Contains(threeGroups.Groups.SelectMany(group => group.Log), entry =>
            EntryPayload.Parser.ParseFrom(entry.Payload.Span).GroupCommands[0].RerunPart is not null);
        foreach (var group in threeGroups.Groups.Concat(oneGroup.Groups).Concat(parallel.Groups))
            AssertIdleAndReplayable(group);
    }

    private static void AssertIdleAndReplayable(GroupHarness group)
    {
        Assert.Null(group.Machine.Parts.Open);
        Assert.Equal(0, group.Machine.Commits.Count);
        var state = group.Machine.CaptureState();
        using var neverRestarted = new GroupHarness(state.GroupId);
        foreach (var entry in group.Log) neverRestarted.Apply(entry);
        Assert.Equal(state, neverRestarted.Machine.CaptureState(), MessageEquality.Exact);
    }

    /// <summary>Formats a result for comparison. Revisions are omitted, because they differ between ranges.</summary>
    private static string Describe(CommandResult result) => result.Status == CommandStatus.Ok
        ? $"{result.Flag} {WithoutRevisions(result.Response())}" : $"{result.Status} {result.Refusal()}";

    private static TransactionResponse WithoutRevisions(TransactionResponse response)
    {
        foreach (var result in response.Results)
        {
            if (result.Transaction is { } nested) WithoutRevisions(nested);
            IEnumerable<KeyValue> found =
                result.Get?.Kvs ?? result.Delete?.Previous ?? (result.Put?.Previous is { } previous ? [previous] : []);
            foreach (var entry in found) (entry.CreateRevision, entry.ModRevision) = (0, 0);
        }
        return response;
    }

    private static Transaction NextValid(Random random)
    {
        while (true)
        {
            var transaction = NextTransaction(random, depth: 0);
            transaction.AcrossRanges = true;
            try
            {
                TransactionRules.Check(transaction, colocation: null);
                return transaction;
            }
            catch (TransactionRefusedException)
            {
                // The random transaction is invalid, because it has no key or writes a key twice. Generate another.
                continue;
            }
        }
    }

    private static Transaction NextTransaction(Random random, int depth) => new()
    {
        Compares = { Enumerable.Range(0, random.Next(3)).Select(_ => NextCompare(random)) },
        Success = { Enumerable.Range(0, random.Next(5)).Select(_ => NextOperation(random, depth)) },
        Failure = { Enumerable.Range(0, random.Next(4)).Select(_ => NextOperation(random, depth)) },
    };

    private static Compare NextCompare(Random random)
    {
        var (key, end) = NextKeys(random);
        var relation = (CompareRelation)random.Next(6);
        var compare = random.Next(4) switch
        {
            0 => Txn.Value(key, relation, $"{random.Next(3)}"),
            1 => new Compare { Key = Bytes(key), Relation = relation, Version = (ulong)random.Next(3) },
            2 => new Compare { Key = Bytes(key), Relation = relation, Integer = random.Next(3) },
            _ => Txn.Exists(key, random.Next(3) != 0),
        };
        return end is null ? compare : compare.Over(end);
    }

    private static TransactionOperation NextOperation(Random random, int depth)
    {
        var (key, end) = NextKeys(random);
        switch (random.Next(depth < 2 ? 9 : 8))
        {
            case 0 when random.Next(2) == 0:
                return Update.Numbered(random.Next(2) == 0 ? "b" : "o", "1", "0").On(Keys[random.Next(Keys.Length)]);
            case 0:
                return Update.Add(random.Next(-1, 2), minimum: 0).On(Keys[random.Next(Keys.Length)]);
            case < 4:
                var put = Txn.Put(Keys[random.Next(Keys.Length)], $"{random.Next(3)}");
                put.Put.ReturnPrevious = random.Next(2) == 0;
                if (random.Next(8) == 0) (put.Put.KeepValue, put.Put.Value) = (true, Bytes(""));
                return put;
            case < 7:
                var get = end is null ? Txn.Get(key) : Txn.GetAll(key, end, (uint)random.Next(4), random.Next(2) == 0);
                (get.Get.KeysOnly, get.Get.CountOnly) = (random.Next(4) == 0, random.Next(4) == 0);
                return get;
            case 7:
                return end is null ? Txn.Delete(key) : Txn.DeleteAll(key, end);
            default:
                return Txn.Nested(NextTransaction(random, depth + 1));
        }
    }

    private static (string Key, string? End) NextKeys(Random random)
    {
        var first = random.Next(Keys.Length);
        if (random.Next(2) == 0) return (Keys[first], null);
        var end = random.Next(first + 1, Keys.Length + 1);
        return (random.Next(10) == 0 ? "" : Keys[first], end == Keys.Length ? "" : Keys[end]);
    }
}
