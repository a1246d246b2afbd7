using KvStore.Linearizability.Lists;

namespace KvStore.Linearizability.Tests;

/// <summary>Each anomaly of the list-append checker in a minimal history.</summary>
public sealed class ListAppendTests
{
    /// <summary>
    /// Builds a history from a script, and checks it. Each operation in the script is an optional outcome ("failed" or
    /// "unknown"), followed by steps: <c>x=1</c> is a read, <c>x:1,2</c> is a put, <c>x?1</c> is a condition and
    /// <c>x+1</c> is a plain append. Operations separated by "|" are concurrent. Operations after "&gt;" are called
    /// when all earlier operations have returned.
    /// </summary>
    private static ListAppendResult Check(string script)
    {
        List<Operation> operations = [];
        foreach (var (phase, texts) in script.Split('>').Index())
        {
            foreach (var text in texts.Split('|', StringSplitOptions.TrimEntries))
                operations.Add(Parse(operations.Count + 1, text.Split(' '), call: phase * 10));
        }

        return ListAppendChecker.Check(History.Of(operations));
    }

    private static Operation Parse(int client, string[] words, long call)
    {
        if (words[0] == "failed") return Parse(client, words[1..], call).Failed(call + 5);
        if (words[0] == "unknown") return Parse(client, words[1..], call).Abandoned(call + 5);
        if (words[0][1] == '+')
            return Operation.Append(client, words[0][..1], $",{words[0][2..]}", call).Returned(call + 5);
        var steps = words.Where(word => word[1] != '?').ToList();
        var transaction = new Transaction(
            [.. words.Except(steps).Select(word => new KeyComparison(word[..1], List(word)))],
            [.. steps.Select(w => w[1] == '=' ? TransactionStep.Get(w[..1]) : TransactionStep.Put(w[..1], List(w)))],
            []);
        StepResult[] results = [.. steps.Select(word => new StepResult(word[1] == '=' ? List(word) : Value.Absent))];
        return Operation.Transact(client, transaction, call)
            .ReturnedResult(new TransactionResult(TransactionBranch.Then, results), call + 5);

        static Value List(string word) => word.Length == 2 ? Value.Absent : word[2..];
    }

    [Theory]
    [InlineData("G0", 2, "x:1 y:2,1 | x:1,2 y:2")]
    [InlineData("G0-realtime", 2, "x+2 > x+1 > x=1,2")]
    [InlineData("G1a", 2, "failed x:1 | x=1")]
    [InlineData("G1b", 2, "x:1 x:1,2 | x=1")]
    [InlineData("G1c", 2, "x:1 y=2 | y:2 x=1")]
    [InlineData("G1c-realtime", 2, "x=1 > x:1")]
    [InlineData("G1c-realtime", 2, "x=1 > unknown x:1")]
    [InlineData("G-single", 2, "x:1 y:2 | x=1 y=")]
    [InlineData("G-single", 2, "unknown x:1 y:2 | x=1 y=")]
    [InlineData("G-single-realtime", 2, "x:1 > x?1 x:1,2 > y:3 > y=3 > x=1")]
    [InlineData("G-single-realtime", 2, "x:1 > x:2 > x=1")]
    [InlineData("G-single-realtime", 2, "x+1 > x+2 > x=1")]
    [InlineData("G-single-realtime", 3, "unknown x:1 > x=1 > x=")]
    [InlineData("G2", 2, "x? y? x:1 | x? y? y:2")]
    [InlineData("G2", 2, "unknown x? y? x:1 | x? y? y:2 > x=1")]
    [InlineData("G2", 4, "x:1 | y:2 | x=1 y= | x= y=2")]
    [InlineData("lost update", 2, "x:1 > x?1 x:1,2 | x?1 x:1,3")]
    [InlineData("lost update", 2, "x? x:1 | unknown x? x:2 > x=2")]
    [InlineData("incompatible order", 2, "x+1 | x+2 | x=1,2 | x=2,1")]
    [InlineData("duplicate element", 1, "x+1 | x=1,1")]
    [InlineData("unwritten element", 1, "x:1 | x=1,7")]
    [InlineData("internal inconsistency", 1, "x:1 x=")]
    [InlineData("internal inconsistency", 1, "x=1 x:1")]
    public void An_anomaly_is_named_with_the_fewest_operations(string name, int operations, string script)
    {
        var result = Check(script);

        Assert.Equal(Verdict.NotLinearizable, result.Verdict);
        var anomaly = Assert.Single(result.Anomalies);
        Assert.Equal((name, operations), (anomaly.Name, anomaly.Operations.Count));
    }

    [Fact]
    public void Missed_writes_that_only_real_time_closes_to_a_cycle_are_G2_realtime()
    {
        var slow = Parse(1, ["y=", "x:1"], call: 0) with { Return = 100 };

        var result = ListAppendChecker.Check(History.Of([slow, Parse(2, ["y:2"], 10), Parse(3, ["x="], 20)]));

        Assert.Equal("G2-realtime", Assert.Single(result.Anomalies).Name);
    }

    [Theory]
    [InlineData("unknown x:1 > x= > x=1")]
    [InlineData("unknown x? x:1 | x? x:2 > x=2")]
    [InlineData("failed x? x:1 > x? x:1 > x=1")]
    [InlineData("x:1 | x:2 > x=1")]
    [InlineData("x:1 > x?1 x:2 x=2 x:2,3 > x=2,3")]
    public void A_valid_history_passes(string script) => Assert.Equal(Verdict.Linearizable, Check(script).Verdict);

    [Fact]
    public void A_cycle_is_explained_edge_by_edge() => Assert.Equal(
        """
        NotLinearizable: 2 operations (2 completed), G-single
        G-single: a cycle with one missed write
          T1 = client 2: txn {get "x"; get "y"} = then ("1", absent) [0, 5]
          T2 = client 1: txn {put "x" "1"; put "y" "2"} = then (absent, absent) [0, 5]
          T1 precedes T2 (read-write): T1 read "y" as empty and missed element 2, which T2 wrote.
          T2 precedes T1 (write-read): T1 read element 1 of "x", which T2 wrote.
        """, Check("x:1 y:2 | x=1 y=").ToString(), ignoreLineEndingDifferences: true);

    [Fact]
    public void A_history_whose_elements_cannot_be_traced_gets_no_verdict()
    {
        var repeated = Check("x:1 > x:1");
        var deleted = ListAppendChecker.Check(History.Of([Operation.Delete(1, "x", 0).Returned(1)]));

        Assert.Equal((Verdict.Unknown, Verdict.Unknown), (repeated.Verdict, deleted.Verdict));
        Assert.Contains("element 1 of \"x\" is written by both", repeated.ToString());
        Assert.Contains("\"x\" is deleted", deleted.ToString());
    }
}
