using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.Workloads;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// The base class of cross-group workloads. Clients form teams of four, and each team has its own keys, so that adding
/// clients increases the number of commits but not the contention.
/// </summary>
/// <typeparam name="TTeam">The state that a team's clients share: their keys and what they know about them.</typeparam>
internal abstract class TeamWorkload<TTeam>(SimulationRun run, string name) : IWorkload
{
    private const int TeamSize = 4;

    private readonly List<TTeam> _teams = [];
    private int _clients;

    public string Name => name;

    protected SimulationRun Run => run;

    protected IReadOnlyList<TTeam> Teams => _teams;

    public virtual async Task RunAsync(SimulatedClient client)
    {
        var member = _clients++ % TeamSize;
        if (member == 0) _teams.Add(NewTeam($"{name}{_teams.Count}"));
        var (team, caller) = (_teams[^1], new CrossGroupCaller(client));
        while (true)
        {
            await run.CrossGroup.Pace.WaitAsync(client);
            if (client.IsOver || run.IsHalted) return;
            await StepAsync(caller, team, member);
        }
    }

    public virtual async Task ReadAllAsync(SimulatedClient client)
    {
        foreach (var team in _teams) await ReadLastAsync(new CrossGroupCaller(client), team);
    }

    public virtual void Finish()
    {
    }

    /// <param name="label">A name that is unique to the team, for use in its keys.</param>
    protected abstract TTeam NewTeam(string label);

    /// <param name="member">The client's position in its team, from 0.</param>
    protected abstract Task StepAsync(CrossGroupCaller caller, TTeam team, int member);

    protected abstract Task ReadLastAsync(CrossGroupCaller caller, TTeam team);

    protected void Report(string violation) => run.Findings.Report(name, violation);
}
