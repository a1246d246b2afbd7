using KvStore.Linearizability.Indexes;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.Workloads;

namespace KvStore.Simulation.Indexes;

/// <summary>
/// Clients write and query records under a unique index whose field is folded and required. No record may lack the
/// field, and no two records may have different spellings of one value.
/// </summary>
internal sealed class FieldOptionWorkload(SimulationRun run) : IWorkload
{
    public const string WorkloadName = "index-options";

    private readonly IndexedTable _table = new(run.Findings, "n-login-", ModelIndex.Logins);
    private bool _isReady;

    public string Name => WorkloadName;

    public IEnumerable<string> SplitKeys => [_table.Prefix + "r2", _table.Prefix + "r4"];

    public async Task RunAsync(SimulatedClient client)
    {
        while (!client.IsOver && !run.IsHalted)
        {
            await run.CrossGroup.Pace.WaitAsync(client);
            if (!_isReady && await new TableOwner(client, _table).AdvanceBuildAsync(ModelIndex.Logins) is null)
                continue;
            _isReady = true;
            if (client.Random.Chance(30)) await new TableReader(client, _table).QueryAsync();
            else await new TableWriter(client, _table).PutOrDeleteAsync();
        }
    }

    public Task ReadAllAsync(SimulatedClient client) => new TableOwner(client, _table).AuditAsync();

    public void Finish() => _table.CheckWrites(run.CrossGroup.Log.All.Select(each => each.Write));
}
