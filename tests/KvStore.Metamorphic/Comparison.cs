using KvStore.Metamorphic.Clients;
using KvStore.Metamorphic.Commands;
using KvStore.Metamorphic.Disturbances;
using KvStore.Metamorphic.Stack;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;

namespace KvStore.Metamorphic;

/// <summary>
/// Runs the steps of one seed twice, first undisturbed and then with disturbances such as splits and restarts. It stops
/// at the first result that differs.
/// </summary>
internal sealed class Comparison(ulong seed, Scenario scenario, Coverage coverage, TextWriter? trace)
{
    private readonly List<Outcome> _expected = [];
    private string _position = "";

    /// <summary>Returns a description of the failure, or null if the runs agree.</summary>
    /// <param name="scenario">
    /// The scenario to run. If it is null, the seed selects one.
    /// </param>
    public static async Task<string?> RunAsync(ulong seed, Scenario? scenario, Coverage coverage, TextWriter? trace)
    {
        scenario ??= seed % 4 == 0 ? Scenario.Indexes : seed % 16 == 15 ? Scenario.Tenants : Scenario.Standard;
        var comparison = new Comparison(seed, scenario.Value, coverage, trace);
        try
        {
            await comparison.RunAsync(RunKind.Undisturbed);
            await comparison.RunAsync(RunKind.Disturbed);
            return null;
        }
        catch (Exception e)
        {
            return $"{comparison._position}: {(e is ViolationException ? e.Message : e.ToString())}";
        }
    }

    private async Task RunAsync(RunKind kind)
    {
        using var cluster = new TestCluster(seed)
        {
            OldVersion = kind == RunKind.Disturbed && scenario is Scenario.Updates or Scenario.Indexes
                ? ClusterVersions.Minimum : null,
        };
        _position = $"start of the {kind} run";
        await cluster.DriveAsync(RunStepsAsync(cluster, kind));
    }

    private async Task RunStepsAsync(TestCluster cluster, RunKind kind)
    {
        await cluster.StartAsync();
        using var client = new TestClient(cluster)
        {
            ComparesCauses = scenario is not (Scenario.Updates or Scenario.Indexes),
        };
        // The seed also decides at which step the application changes over to a restored cluster, if at all.
        var changeover = VirtualRandom.Stream(seed, "changeover").Next(Schedule.Steps * 3 / 2);
        var disturber = kind == RunKind.Undisturbed ? null : new Disturber(seed, client, changeover, coverage, Log)
        {
            UpgradeStep = VirtualRandom.Stream(seed, "upgrade")
                .Next(scenario == Scenario.Indexes ? IndexCommands.FirstStep : Schedule.Steps * 2 / 3),
        };
        var compared = 0;
        for (var number = 0; number < Schedule.Steps; number++)
        {
            _position = $"before step {number} of the {kind} run";
            if (disturber is not null) await disturber.BeforeStepAsync(number);
            if (number == changeover) await (disturber?.RestoreAsync() ?? client.ChangeOverInPlaceAsync());
            if (number == changeover && scenario == Scenario.Indexes)
                await RunStepAsync(number, _ => IndexCommands.AuditIndexesAsync);
            await RunStepAsync(number, random => CommandList.Choose(number, scenario, random));
            if ((number + 1) % Schedule.StepsPerRound != 0) continue;
            if (disturber is not null) await disturber.FinishHandOffAsync();
            await cluster.Time.FinishRoundAsync();
            await RunStepAsync(number, _ => KeyspaceCommands.ReadEverythingAsync);
            if (scenario == Scenario.Indexes) await RunStepAsync(number, _ => IndexCommands.AuditIndexesAsync);
        }

        async Task RunStepAsync(int number, Func<VirtualRandom, Command> choose)
        {
            _position = $"step {number} of the {kind} run";
            var random = VirtualRandom.Stream(seed, $"step {number}");
            var outcome = await new Step(number, client, random).RunAsync(choose(random));
            Log($"{number} {outcome}");
            cluster.ThrowIfFailed();
            if (kind == RunKind.Undisturbed) _expected.Add(outcome);
            else Compare(_expected[compared++], outcome);
        }

        void Log(string line) => trace?.WriteLine($"{kind} {cluster.Time.Elapsed.TotalSeconds,10:F6} {line}");
    }

    private void Compare(Outcome expected, Outcome actual)
    {
        coverage.Count(actual);
        if (actual.IsExcused || actual == expected) return;
        // Long results are shown from the item in which they begin to differ.
        var equal = expected.Result.AsSpan().CommonPrefixLength(actual.Result);
        var start = expected.Result.AsSpan(0, equal).LastIndexOf("; ") + 1;
        throw new ViolationException(
            $"the results differ\n  undisturbed: {Show(expected)}\n  disturbed:   {Show(actual)}");

        Outcome Show(Outcome outcome) =>
            start == 0 ? outcome : outcome with { Result = $"...{outcome.Result[start..]}" };
    }

    private enum RunKind { Undisturbed, Disturbed }
}
