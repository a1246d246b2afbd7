using KvStore.Jepsen.Workloads;

namespace KvStore.Jepsen.Tests.Workloads;

public sealed class CollectionHistoryTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("""["a 1","b 2"]""", """["b 2","a 1"]""", "Linearizable: 2 index entries in 1 snapshots")]
    [InlineData("""["a 1","a 2"]""", """["a 2"]""", "NotLinearizable: in line 1, the index entry 'a 1' is missing")]
    [InlineData("""["a 1"]""", """["a 1","b 1"]""", "NotLinearizable: in line 1, no record has the index entry 'b 1'")]
    [InlineData("[]", "[]", "Unknown: ")]
    public void The_stored_entries_must_be_those_of_the_records(string expected, string stored, string finding)
    {
        var audit = $$"""{"Expected":{{expected}},"Stored":{{stored}}}""";
        File.WriteAllText(_file,
            $$"""{"client":1,"key":"members","op":"audit-collection","out":{{audit}},"call":1,"return":2,"ok":true}""");

        var result = WorkloadList.Find("collection").Judge(_file, CancellationToken.None);

        Assert.StartsWith(finding, result.Text, StringComparison.Ordinal);
    }
}
