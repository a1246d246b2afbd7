using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Workloads;

public sealed class UpdatesHistoryTests : IDisposable
{
    /// <summary>An acknowledged restock, a refused sale, two sales with unknown outcomes, and a late restock.</summary>
    private const string Changes = """
        {"client":1,"key":"s","op":"change","in":[1,3],"out":[1,3],"call":10,"return":20,"ok":true}
        {"client":1,"key":"s","op":"change","in":[2,-1],"call":21,"return":22,"ok":false}
        {"client":2,"key":"s","op":"change","in":[3,-2],"call":23,"ok":"info"}
        {"client":3,"key":"s","op":"change","in":[4,-2],"call":24,"ok":"info"}
        {"client":4,"key":"s","op":"change","in":[5,1],"call":45,"return":70,"ok":true}
        """;

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("null", 3, 1, "[1,1]", null)]
    [InlineData("null", 2, 3, "[1,1],[2,4],[3,5]", null)]
    [InlineData("[0,15]", 0, 0, "", null)]
    [InlineData("null", -1, 3, "[1,1],[2,3],[3,4]", "line 4, which oversold the stock to -1")]
    [InlineData("null", 1, 3, "[1,1],[3,3]", "has number 3 instead of 2")]
    [InlineData("null", 3, 2, "[1,1]", "has the counter 2 for s, but its ledger ends at 1")]
    [InlineData("null", 6, 2, "[1,1],[2,1]", "line 1, which was applied twice")]
    [InlineData("null", 1, 1, "[1,1]", "has 1 in s, but its ledger adds up to 3")]
    [InlineData("null", 2, 2, "[1,1],[2,2]", "line 2, which was reported to have no effect")]
    [InlineData("null", 4, 2, "[1,5],[2,1]", "line 1, which has the number and stock (2, 4) here, but (1, 3)")]
    [InlineData("null", 3, 2, "[1,1],[2,9]", "has the unknown change 9")]
    [InlineData("null", 0, 0, "", "lacks the change in line 1")]
    [InlineData("[25,30]", 4, 2, "[1,1],[2,5]", "line 5, which was called later")]
    public void A_read_must_match_the_changes(string period, int stock, int last, string ledger, string? violation)
    {
        var state = $$"""{"s":{"stock":{{stock}},"last":{{last}},"ledger":[{{ledger}}]} }""";
        File.WriteAllLines(_file,
        [
            Changes,
            $$"""{"client":5,"key":"","op":"audit","in":{{period}},"out":{{state}},"call":40,"return":50,"ok":true}""",
        ]);

        var result = UpdatesHistory.Judge(_file, CancellationToken.None);

        Assert.Equal(violation is null ? Verdict.Linearizable : Verdict.NotLinearizable, result.Verdict);
        Assert.Contains(violation ?? "2 changes committed", result.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_history_without_a_read_proves_nothing()
    {
        File.WriteAllText(_file, Changes);
        Assert.Equal(Verdict.Unknown, UpdatesHistory.Judge(_file, CancellationToken.None).Verdict);
    }
}
