using KvStore.Jepsen.Suite;

namespace KvStore.Jepsen.Tests.Runs;

public sealed class SuiteTests : IDisposable
{
    private readonly string _table = Path.GetTempFileName();
    private readonly StringWriter _output = new();

    public void Dispose() => File.Delete(_table);

    [Theory]
    [InlineData("pass", 0, "Linearizable", true)]
    [InlineData("root", 1, "NotLinearizable", false)]
    [InlineData("violation", 1, "NotLinearizable", true)]
    [InlineData("violation", 1, "Unknown (no operation succeeded)", false)]
    [InlineData("violation", 0, "Linearizable", false)]
    public void A_run_must_have_its_expected_outcome(string condition, int exitCode, string lastLine, bool accepted) =>
        Assert.Equal(accepted, SuiteRun.Parse([$"group {condition} run"]).Single().Accepts(exitCode, lastLine));

    [Fact]
    public async Task Every_failed_run_of_the_group_is_reported_with_its_seed()
    {
        Assert.Equal(1, await RunAsync(["a pass run --nemesis hail", "b pass run --nemesis rain",
            "b pass run --nemesis snow --seed 7"], "b", "--seed", "100"));
        Assert.DoesNotContain("hail", _output.ToString());
        Assert.Contains("FAILED: tools/jepsen run --nemesis rain --seed 101.", _output.ToString());
        Assert.Contains("FAILED: tools/jepsen run --nemesis snow --seed 7.", _output.ToString());
    }

    [Theory]
    [InlineData("a pass run --server {planted}", "a", 0, "skipped run --server {planted}")]
    [InlineData("a pass run", "b", 2, "b: there is no such group; expected one of a")]
    [InlineData("a maybe run", "a", 2, "'a maybe run': expected a group")]
    public async Task A_run_that_cannot_take_place_is_named(string line, string group, int exitCode, string message)
    {
        Assert.Equal(exitCode, await RunAsync([line], group));
        Assert.StartsWith(message, _output.ToString());
    }

    [Theory]
    [InlineData("kill")]
    [InlineData("limits")]
    [InlineData("ageing")]
    [InlineData("requests")]
    [InlineData("scans")]
    public async Task Each_soak_accepts_the_options_that_the_suite_adds(string soak)
    {
        // Only the first unknown option is reported, and it keeps the soak from starting.
        await Commands.RunAsync(["soak", soak, "--seed", "1", "--directory", "unused", "--last"], _output, _output,
            CancellationToken.None);

        Assert.StartsWith("--last: unknown option", _output.ToString());
    }

    private Task<int> RunAsync(string[] lines, params string[] arguments)
    {
        File.WriteAllLines(_table, lines);
        return Commands.RunAsync(["suite", .. arguments, "--table", _table], _output, _output, CancellationToken.None);
    }
}
