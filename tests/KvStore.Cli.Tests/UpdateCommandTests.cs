namespace KvStore.Cli.Tests;

public sealed class UpdateCommandTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task Each_command_prints_its_result()
    {
        await ExpectAsync(0, "9\n", "update", "incr", "n", "9", "--initial-ttl", "1h");
        Assert.Contains("current value is 9",
            await ExpectAsync(4, "", "update", "incr", "n", "-10", "--min", "0"), StringComparison.Ordinal);
        await ExpectAsync(0, "10\n", "update", "max", "n", "10");
        await ExpectAsync(0, "-1\n", "update", "min", "n", "-1");
        Assert.NotEqual("none\n", (await CliRun.OfAsync(["ttl", "n"], node.Endpoint)).Output);
        await ExpectAsync(0, "e/00000000000000000001\n", "update", "numbered-put", "s", "e/", "v");
        await ExpectAsync(0, "e/00000000000000000002\n", "update", "numbered-put", "s", "e/", "v");
        await ExpectAsync(0, "", "update", "merge", "d", """{"a":0}""", "--no-value");
        await ExpectAsync(0, "{\"a\":1}\n", "update", "merge", "d", """{"a":1}""");
        await ExpectAsync(0, "{}\n", "update", "patch", "d", """[{"op":"remove","path":"/a"}]""");
        await ExpectAsync(4, "", "update", "patch", "d", """[{"op":"test","path":"","value":1}]""");
        await ExpectAsync(2, "", "update", "patch", "d", "[");
        await ExpectAsync(1, "", "update", "incr", "d");
    }

    [Fact]
    public async Task A_transaction_compares_integers_and_updates()
    {
        const string script = """
            int(t/n) < 10

            incr t/n 9 --max 9 --initial-ttl 1h
            min t/low -5
            max t/high 5
            numbered-put t/s t/e/ v
            numbered-put t/r t/f/ v
            merge t/c {} --no-value
            merge t/d '{"a": 1}'
            """;
        var run = await CliRun.OfAsync(["txn"], node.Endpoint, script);
        Assert.Equal(["t/n\t9", "t/low\t-5", "t/high\t5", "t/e/00000000000000000001\t1",
            "t/f/00000000000000000001\t1", "t/c", "t/d\t{\"a\": 1}"],
            run.Output.Split("update\n  ").Skip(1).Select(line => line.TrimEnd()));
        await ExpectAsync(4, "", "txn", "--when", "int(t/n) < 10", "--then", "incr t/n --max 9");
        await ExpectAsync(2, "", "txn", "--then", "incr t/n x");
        await ExpectAsync(2, "", "txn", "--then", "numbered-put t/s t/e/");
    }

    [Fact]
    public async Task The_newline_of_echo_is_named()
    {
        const string cause = "integer, because it ends with a newline";
        await CliRun.OfAsync(["put", "echoed", "-"], node.Endpoint, "5\n");
        var update = await ExpectAsync(1, "", "update", "incr", "echoed");
        Assert.StartsWith("kvctl: update of 'echoed': the value is not", update, StringComparison.Ordinal);
        var condition = await CliRun.OfAsync(["txn", "--when", "int(echoed) = 5"], node.Endpoint);
        Assert.Equal(4, condition.ExitCode);
        Assert.All([update, condition.Error, await ExpectAsync(1, "", "incr", "echoed")],
            error => Assert.Contains(cause, error, StringComparison.Ordinal));
    }

    /// <returns>The command's standard error.</returns>
    private async Task<string> ExpectAsync(int exitCode, string output, params string[] arguments)
    {
        var run = await CliRun.OfAsync(arguments, node.Endpoint);
        Assert.Equal((exitCode, output), (run.ExitCode, run.Output));
        return run.Error;
    }
}
