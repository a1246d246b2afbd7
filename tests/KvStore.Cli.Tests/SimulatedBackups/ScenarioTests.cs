namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Runs each <see cref="ScenarioAttribute"/>. Select one with <c>--filter DisplayName~WORD</c>.</summary>
public sealed class ScenarioTests(ScenarioProcess process) : IClassFixture<ScenarioProcess>
{
    public static TheoryData<string> Names => [.. ScenarioProcess.Scenarios.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Passes(string scenario)
    {
        if (await process.RunAsync(scenario) is { } failure) Assert.Fail($"{scenario}: {failure}");
    }
}
