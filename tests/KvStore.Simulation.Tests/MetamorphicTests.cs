using System.Diagnostics;

namespace KvStore.Simulation.Tests;

/// <summary>The metamorphic test needs a thread pool with one worker, so it runs as a process of its own.</summary>
public sealed class MetamorphicTests
{
    [Fact]
    public async Task Clients_see_the_same_with_and_without_moves_restarts_and_a_restore()
    {
        var lines = await RunAsync("--runs", "12");

        Assert.Contains("never succeeded: none", lines);
        Assert.StartsWith("12 of 12 seeds passed", lines[^1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_seed_has_the_same_trace_alone_and_after_another_seed()
    {
        var alone = (await RunAsync("--seed", "2", "--trace")).Where(IsTrace).ToList();
        var second = (await RunAsync("--runs", "2", "--trace")).Where(IsTrace).TakeLast(alone.Count);

        Assert.NotEmpty(alone);
        Assert.Equal(alone, second);

        static bool IsTrace(string line) => line.Split(' ')[0] is "Undisturbed" or "Disturbed";
    }

    [Fact]
    public async Task Concurrent_transactions_on_hot_keys_are_serializable_and_finish() =>
        Assert.Equal("12 of 12 seeds passed", (await RunAsync("contention", "--runs", "12"))[^1]);

    private static async Task<string[]> RunAsync(params string[] arguments)
    {
        var program = Path.Combine(AppContext.BaseDirectory, "KvStore.Metamorphic.dll");
        using var process =
            Process.Start(new ProcessStartInfo("dotnet", [program, .. arguments]) { RedirectStandardOutput = true })!;
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, output);
        return output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}
