namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Runs each <see cref="ScenarioAttribute"/>. Select one with <c>--filter DisplayName~WORD</c>.</summary>
public sealed class ScenarioTests(ScenarioProcess process) : IClassFixture<ScenarioProcess>
{
    public static TheoryData<string> Names => NamesWhere(scenario => !scenario.IsLong);

    public static TheoryData<string> LongNames => NamesWhere(scenario => scenario.IsLong);

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Passes(string scenario)
    {
        if (await process.RunAsync(scenario) is { } failure) Assert.Fail($"{scenario}: {failure}");
    }

    [Theory]
    [MemberData(nameof(LongNames))]
    [Trait("Category", "Long")]
    public Task A_long_scenario_passes(string scenario) => Passes(scenario);

    private static TheoryData<string> NamesWhere(Func<ScenarioAttribute, bool> isSelected) =>
        [.. ScenarioProcess.Scenarios.Where(each => isSelected(each.Value.Scenario)).Select(each => each.Key)];
}
