namespace KvStore.Cli.Tests;

/// <summary>kvctl scan at a revision, and kvctl compact.</summary>
public sealed class QueryCommandTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task A_scan_reads_the_past_until_it_is_compacted()
    {
        foreach (var put in (string[])["b 1", "a 2", "c 3", "b 4"]) await RunAsync($"put {put} --keyspace etcd");
        var past = await RunAsync("scan --keyspace etcd --revision 4 --sort-by mod --reverse --limit 2 --total");
        Assert.Equal(("c\t3\na\t2\n", "kvctl: 2 of 3 keys at revision 4\n"), (past.Output, past.Error));
        Assert.Equal("2\n", (await RunAsync("scan --keyspace etcd --min-mod-revision 4 --count")).Output);
        var compacted = await RunAsync("compact 5 --keyspace etcd -o json");
        Assert.Equal("""{"oldest_revision":5,"newest_revision":5}""",
            string.Concat(compacted.Output.Where(c => !char.IsWhiteSpace(c))));
        Assert.Contains("compacted", (await RunAsync("scan --keyspace etcd --revision 4")).Error,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("compact 1", "select one with --range-of")]
    [InlineData("scan --sort-by version", "extends beyond range")]
    [InlineData("scan a/ --snapshot --revision 1", "cannot be combined")]
    public async Task Bad_input_is_refused_with_its_cause(string line, string cause)
    {
        var run = await RunAsync(line);
        Assert.Equal((int)ExitCode.Usage, run.ExitCode);
        Assert.Contains(cause, run.Error, StringComparison.Ordinal);
    }

    private Task<CliRun> RunAsync(string line) =>
        CliRun.OfAsync([.. line.Split(' '), "--timeout", "2m"], node.Endpoint);
}
