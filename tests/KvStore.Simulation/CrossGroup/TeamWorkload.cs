using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.Workloads;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// A workload across groups. Its clients form teams of four with separate keys, so that more clients give more commits
/// at the same level of contention.
/// </summary>
/// <typeparam name="TTeam">The keys and the knowledge that a team shares.</typeparam>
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

    /// <param name="label">A text for the team's keys that no other team uses.</param>
    protected abstract TTeam NewTeam(string label);

    /// <param name="member">The client's position in its team, from 0.</param>
    protected abstract Task StepAsync(CrossGroupCaller caller, TTeam team, int member);

    protected abstract Task ReadLastAsync(CrossGroupCaller caller, TTeam team);

    protected void Report(string violation) => run.Findings.Report(name, violation);
}
