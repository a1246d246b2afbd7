using System.Diagnostics;
using System.Reflection;
using System.Text.Json;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// The child process in which the scenarios run. They need a thread pool with one worker and a replaced clock, which
/// they cannot share with other tests.
/// </summary>
public sealed class ScenarioProcess : IDisposable
{
    private static readonly TimeSpan HangLimit = TimeSpan.FromMinutes(10);

    private readonly Process _process = Process.Start(
        new ProcessStartInfo("dotnet", [typeof(ScenarioProcess).Assembly.Location])
        {
            RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true,
            Environment =
            {
                ["DOTNET_ThreadPool_ForceMinWorkerThreads"] = "1", ["DOTNET_ThreadPool_ForceMaxWorkerThreads"] = "1",
            },
        })!;

    internal static Dictionary<string, (MethodInfo Method, ScenarioAttribute Scenario)> Scenarios { get; } = (
        from type in typeof(ScenarioProcess).Assembly.GetTypes()
        from method in type.GetMethods()
        from scenario in method.GetCustomAttributes<ScenarioAttribute>()
        select ($"{method.Name}({string.Join(", ", scenario.Arguments)})", (method, scenario)))
        .ToDictionary();

    /// <summary>Returns the scenario's failure, or null if it has passed.</summary>
    public async Task<string?> RunAsync(string name)
    {
        await _process.StandardInput.WriteLineAsync(name);
        return await _process.StandardOutput.ReadLineAsync().WaitAsync(HangLimit) is { } line
            ? JsonSerializer.Deserialize<string>(line) : await _process.StandardError.ReadToEndAsync();
    }

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }

    private static void Main()
    {
        while (Console.ReadLine() is { } name)
        {
            var (method, scenario) = Scenarios[name];
            var failure = Record.Exception(() =>
            {
                var instance = Activator.CreateInstance(method.DeclaringType!);
                using (instance as IDisposable) method.Invoke(instance, scenario.Arguments);
            });
            Console.WriteLine(JsonSerializer.Serialize((failure?.InnerException ?? failure)?.ToString()));
        }
    }
}
