using System.Text.Json;
using KvStore.Cli.Transactions;

namespace KvStore.Cli.Tests;

public sealed class TransactionTests
{
    private static readonly string[] Claim = ["txn", "--when", "missing(job/1)", "--then", "put job/1 mine", "--then",
        "get job/1", "--else", "get job/1"];

    [Fact]
    public async Task The_branch_taken_is_printed_and_shows_in_the_exit_code()
    {
        await using var cluster = await FakeCluster.StartAsync();
        var endpoints = string.Join(',', cluster.Addresses.Values);
        var first = await CliRun.OfAsync(Claim, endpoints);
        Assert.Equal((0, "then, revision 1\nput\nget\n  job/1\tmine\n"), (first.ExitCode, first.Output));
        var second = await CliRun.OfAsync(Claim, endpoints);
        Assert.Equal((4, "else, revision 1\nget\n  job/1\tmine\n"), (second.ExitCode, second.Output));
        var json =
            JsonDocument.Parse((await CliRun.OfAsync([.. Claim, "-o", "json"], endpoints)).OutputBytes).RootElement;
        Assert.False(json.GetProperty("succeeded").GetBoolean());
        Assert.Equal("mine", json.GetProperty("results")[0].GetProperty("entries")[0].GetProperty("value").GetString());
    }

    [Fact]
    public async Task A_transaction_comes_from_standard_input()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        const string Script = """
            # claims a job
            missing("job/1")

            put job/1 "with \"quotes\" and \x41"

            get job/1
            """;
        Assert.Equal(0, (await CliRun.OfAsync(["txn"], cluster.Addresses[1], Script)).ExitCode);
        Assert.Equal("with \"quotes\" and A\n", (await CliRun.OfAsync(["get", "job/1"], cluster.Addresses[1])).Output);
    }

    [Theory]
    [InlineData("# comment\n\n\nput a/1 x\n")]
    [InlineData("\nput a/1 x\n\nput a/2 x\n")]
    [InlineData("", "--else", "put a/1 x")]
    public async Task An_else_branch_without_a_comparison_is_refused(string script, params string[] options)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        var run = await CliRun.OfAsync(["txn", .. options], cluster.Addresses[1], script);
        Assert.Equal((2, ""), (run.ExitCode, run.Output));
        Assert.Contains("the else branch can never run", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("missing(a/1)\n\n\nput a/1 x\n", 0, "then")]
    [InlineData("exists(a/1)\n\nput a/1 x\n", 4, "else")]
    public async Task A_run_that_executes_nothing_says_so(string script, int exitCode, string branch)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        var run = await CliRun.OfAsync(["txn"], cluster.Addresses[1], script);
        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains($"no operation was executed, because the {branch} branch", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("put k 'v'", "v")]
    [InlineData("put 'k' 'two words'", "two words")]
    [InlineData("put k ''", "")]
    [InlineData("put k '--prev'", "--prev")]
    [InlineData("""put k '{"a":"\n"}'""", """{"a":"\n"}""")]
    [InlineData("put k it's", "it's")]
    [InlineData("put k \"'v'\"", "'v'")]
    public void Single_quotes_enclose_literal_text(string line, string value)
    {
        var arguments = new OperationArguments(line, KeyEncoding.Utf8);
        Assert.Equal("k"u8.ToArray(), arguments.Key.Memory.ToArray());
        Assert.Equal(value, ByteText.Of(arguments.TakeValue().Memory.ToArray()));
    }

    [Theory]
    [InlineData("value('a 1')='x y'")]
    [InlineData("value(a/1) = x")]
    [InlineData("value(\"a 1\") != \"x y\"")]
    [InlineData("version(a/1) > 0")]
    [InlineData("mod(a/, a0) <= 17")]
    [InlineData("create(a/1)>=3")]
    [InlineData("lease(a/1) = 7fa")]
    [InlineData("exists(a/1)")]
    [InlineData("missing(a/, a0)")]
    public void Compares_are_read(string line) => Assert.NotNull(new TransactionScript(KeyEncoding.Utf8).Compare(line));

    [Theory]
    [InlineData("get a/1")]
    [InlineData("get a/1 a/9 --limit 3 --reverse --keys-only")]
    [InlineData("get a/ --prefix --count")]
    [InlineData("put a/1 a=(b)")]
    [InlineData("put a/1 --lease 7fa \"--prev\" --prev")]
    [InlineData("del a/ --prefix --prev")]
    public void Operations_are_read(string line) =>
        Assert.NotNull(new TransactionScript(KeyEncoding.Utf8).Operation(line));

    [Theory]
    [InlineData("value(a/1)", "expected an operator")]
    [InlineData("value a/1 = 1", "expected a comparison such as")]
    [InlineData("size(a/1) = 1", "a comparison must start with")]
    [InlineData("value(a/1) ~ 1", "the operator must be one of")]
    [InlineData("version(a/1) > x", "'x' is not a non-negative integer")]
    [InlineData("exists(a/1) = 1", "unexpected text after exists")]
    [InlineData("value(\"a) = 1", "the closing quote is missing")]
    [InlineData("value(\"\\q\") = 1", "unknown escape \\q")]
    public void Bad_compares_are_named(string line, string why) =>
        Assert.Contains(why,
            Assert.Throws<CommandException>(() => new TransactionScript(KeyEncoding.Utf8).Compare(line)).Message,
            StringComparison.Ordinal);

    [Theory]
    [InlineData("swap a/1", "an operation must start with get, put, del, incr, min, max, numbered-put, patch or merge")]
    [InlineData("put a/1 'x", "the closing quote is missing")]
    [InlineData("del 'a'z", "quotes must enclose a whole argument")]
    [InlineData("del a\"z\"", "quotes must enclose a whole argument")]
    [InlineData("get", "the key is missing")]
    [InlineData("put a/1", "the value is missing")]
    [InlineData("put a/1 two words", "unexpected argument 'words'")]
    [InlineData("put a/1 x --lease", "--lease needs a value")]
    [InlineData("put a/1 x --lease y", "'y' is not a valid lease id")]
    [InlineData("get a/1 --first", "--first is not an option of get")]
    public void Bad_operations_are_named(string line, string why) =>
        Assert.Contains(why,
            Assert.Throws<CommandException>(() => new TransactionScript(KeyEncoding.Utf8).Operation(line)).Message,
            StringComparison.Ordinal);
}
