using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests;

public sealed class ExactlyOnceHistoryTests
{
    [Theory]
    [InlineData("""{"done":1,"tick@7":1,"tick@8":1}""", "Linearizable: 3 effects happened exactly once")]
    [InlineData("""{"done":1,"unknown":1}""", "Linearizable: 2 effects happened exactly once")]
    [InlineData("""{"done":2}""", "NotLinearizable: done took effect 2 times")]
    [InlineData("""{"done":1,"unknown":0}""", "NotLinearizable: unknown took effect 0 times")]
    [InlineData("""{"unknown":1}""", "NotLinearizable: done was lost")]
    [InlineData("""{"done":1,"failed":1}""", "NotLinearizable: failed took effect, but")]
    [InlineData("""{"done":1,"tick@7":1,"tick@9":1}""", "NotLinearizable: tick@8 was lost")]
    [InlineData("null", "Unknown: the history has no final count")]
    public void The_final_counts_decide_the_verdict(string counts, string expected)
    {
        var file = Path.GetTempFileName();
        try
        {
            using (var stream = File.Create(file))
                HistoryFile.Write(stream,
                [
                    Submission("done", Outcome.Completed), Submission("failed", Outcome.Failed),
                    Submission("unknown", Outcome.Unknown),
                    Submission("", Outcome.Completed) with { Op = ExactlyOnceHistory.Count,
                        Out = JsonNode.Parse(counts) },
                ]);
            Assert.StartsWith(expected, ExactlyOnceHistory.Judge(file, default).Text, StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(file);
        }
    }

    private static Entry Submission(string name, Outcome outcome) =>
        new() { Client = 1, Key = name, Op = ExactlyOnceHistory.Submit, Call = 1, Return = 2, Outcome = outcome };
}
