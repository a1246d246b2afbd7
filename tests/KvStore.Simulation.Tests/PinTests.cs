using KvStore.Simulation.Planting;

namespace KvStore.Simulation.Tests;

/// <summary>Tests the rule that only the runs of CI's gate may find a planted bug.</summary>
public sealed class PinTests
{
    private const string Pin = "--seconds 20 --workload lock --seed 3";
    private static readonly PlantedBug Bug = new(0, "bug", 1, null, "a bug that seeds 3 and 7 find");

    [Fact]
    public void Every_pin_names_a_run_of_the_gate()
    {
        var gate = Gate.Read();
        var outside = gate.Pins.ExceptBy(gate.Runs, pin => pin.Value).Select(pin => $"{pin.Key} {pin.Value}").ToList();
        Assert.NotEmpty(gate.Pins);
        Assert.True(outside.Count == 0, "Restore these runs in gate.txt, or move their pins with "
            + $"tests/scripts/planted-bugs.sh --repin:\n{string.Join('\n', outside)}");
    }

    [Theory]
    [InlineData("--runs 4 --seconds 20 --workload lock", Pin)]
    [InlineData("--runs 4 --from 5 --seconds 20 --workload lock", "--seconds 20 --workload lock --seed 7")]
    [InlineData("--seed 7 --workload lease", "--workload lease --seed 7")]
    public async Task A_bug_is_pinned_to_the_run_of_the_gate_that_finds_it(string line, string expected)
    {
        var gate = new Gate([line], [$"bug {Pin}"]);
        Assert.True(await new PinCheck(gate, FindAsync, TextWriter.Null).RunAsync([Bug]));
        Assert.Equal(expected, gate.Pins["bug"].ToString());
    }

    [Theory]
    [InlineData("--runs 2 --seconds 20 --workload lock")]
    [InlineData("--runs 4 --seconds 10 --workload lock")]
    [InlineData("metamorphic --seed 3")]
    [InlineData("# --runs 4 --seconds 20 --workload lock")]
    public async Task A_gate_that_has_lost_the_run_fails_although_the_pin_would_find_the_bug(string line)
    {
        var output = new StringWriter();
        Assert.False(await new PinCheck(new Gate([line], [$"bug {Pin}"]), FindAsync, output).RunAsync([Bug]));
        Assert.Contains("tools/simulate --seconds 20 --workload lock --runs 100 --plant bug", output.ToString(),
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--runs 2", false)]
    [InlineData("--runs 3", true)]
    public async Task A_bug_without_a_pin_must_be_found_too(string line, bool isFound) =>
        Assert.Equal(isFound, await new PinCheck(new Gate([line], []), FindAsync, TextWriter.Null).RunAsync([Bug]));

    private static Task<string?> FindAsync(PlantedBug bug, GateRun run) => Task.FromResult(
        run.Seed is 3 or 7 && !run.Options.Contains("--seconds 10", StringComparison.Ordinal) ? "a violation" : null);
}
