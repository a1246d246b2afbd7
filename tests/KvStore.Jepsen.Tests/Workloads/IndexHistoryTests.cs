using System.Text.Json;
using KvStore.Jepsen.Workloads;
using KvStore.Jepsen.Workloads.Indexes;
using KvStore.Linearizability;
using KvStore.Linearizability.Indexes;

namespace KvStore.Jepsen.Tests.Workloads;

public sealed class IndexHistoryTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>Each record is written as KEY=NAME. The query selects all names from "b" on.</summary>
    [Theory]
    [InlineData("1=Cy 2=bo 3=ann", "2=bo 1=Cy", "1=Cy 2=bo 3=ann", null)]
    [InlineData("1=Cy 2=bo", "3=dee", "1=zoe", null)]
    [InlineData("1=Cy 2=bo", "2=bo", "1=Cy 2=bo", "instead of")]
    [InlineData("1=Cy 2=bo", "1=Cy 2=bo", "1=Cy 2=bo", "instead of")]
    [InlineData("1=Cy", "1=bo", "1=Cy", "instead of")]
    [InlineData("", "3=ann", "", "instead of")]
    [InlineData("", "2=bo 2=bo", "", "instead of")]
    [InlineData("1=ann 2=ANN", "", "1=ann 2=ANN", "have the same name")]
    public void A_page_must_agree_with_the_records_that_did_not_change(string before, string page, string after,
        string? violation)
    {
        var result = Judge("indexes", Claim(10), Audit(before, page, after));
        Assert.Equal(violation is null ? Verdict.Linearizable : Verdict.NotLinearizable, result.Verdict);
        Assert.Contains(violation ?? "1 queries agree", result.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("1", 1, "Linearizable: 1 queries agree")]
    [InlineData("1", 2, "2 writers got the unique name x")]
    [InlineData("1", 0, "Unknown: no audit of an index or no claim")]
    [InlineData("2", 0, "NotLinearizable")]
    public void A_combined_run_has_the_worse_verdict_of_its_workloads(string read, int claims, string expected)
    {
        var result = Judge("register+indexes",
        [
            """{"client":3,"key":"k","op":"put","in":"1","out":null,"call":1,"return":2,"ok":true}""",
            $$"""{"client":3,"key":"k","op":"get","in":null,"out":"{{read}}","call":3,"return":4,"ok":true}""",
            .. Enumerable.Range(10, claims).Select(Claim).Append(Audit("", "", ""))
                .Select(line => line.Insert(1, "\"workload\":\"indexes\",")),
        ]);
        Assert.Contains(expected, result.Text, StringComparison.Ordinal);
    }

    private static string Claim(int client) =>
        $$"""{"client":{{client}},"key":"r/claims/","op":"claim","in":"x","out":1,"call":1,"return":2,"ok":true}""";

    private static string Audit(string before, string page, string after)
    {
        var query = new ModelQuery(ModelIndex.Names.Name) { Lower = new("\"b\"", IsExclusive: false) };
        var audit = JsonSerializer.Serialize(
            new IndexAudit(query, Records(before).ToDictionary(), [.. Records(page)], Records(after).ToDictionary()));
        return $$"""{"client":2,"key":"i/people/","op":"audit-index","out":{{audit}},"call":3,"return":4,"ok":true}""";
    }

    private static IEnumerable<KeyValuePair<string, string>> Records(string text) =>
        text.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(record => KeyValuePair.Create(record[..1], ModelDocuments.Named(record[2..], stamp: 0)));

    private HistoryCheckResult Judge(string workload, params string[] lines)
    {
        var file = Path.Combine(_directory.FullName, "history.jsonl");
        File.WriteAllLines(file, lines);
        return WorkloadList.Find(workload).Judge(file, CancellationToken.None);
    }
}
