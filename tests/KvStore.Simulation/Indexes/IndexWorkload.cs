using KvStore.Linearizability.Indexes;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.Workloads;

namespace KvStore.Simulation.Indexes;

/// <summary>
/// Clients write and query documents while their indexes are built and dropped, and every result is compared with a
/// model. Once per second, all clients race for the same unique name, and at most one may get it.
/// </summary>
internal sealed class IndexWorkload(SimulationRun run) : IWorkload
{
    public const string WorkloadName = "indexes";

    private const long RaceNanoseconds = 1_000_000_000;

    /// <summary>
    /// The tables of the workload, each of which is a set of records under one prefix. The first table is a single
    /// colocation unit and so stays in one range. The second table can be split across ranges.
    /// </summary>
    private readonly IndexedTable[] _tables =
        [new(run.Findings, "d-team/", ModelIndex.All), new(run.Findings, "n-user-", ModelIndex.All)];

    private readonly IndexedTable _claims = new(run.Findings, "u-claim-", ModelIndex.Names);

    /// <summary>
    /// For each race for a unique name, the number of clients that won it. A race is listed once any of its clients has
    /// received a definite result.
    /// </summary>
    private readonly SortedDictionary<long, int> _winners = [];

    private bool _hasOwners;

    public string Name => WorkloadName;

    public IEnumerable<string> SplitKeys => [.. "r1 r3 r5 t3".Split(' ').Select(key => _tables[1].Prefix + key),
        _claims.Prefix + "3", _claims.Prefix + "6"];

    private IEnumerable<IndexedTable> AllTables => _tables.Append(_claims);

    public Task RunAsync(SimulatedClient client)
    {
        Task[] owners = _hasOwners ? [] : [.. AllTables.Select(OwnAsync)];
        _hasOwners = true;
        return Task.WhenAll([WorkAsync(client), .. owners]);
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        await Task.WhenAll(AllTables.Select(table => new TableOwner(NewClient(), table).AuditAsync()));
        if (await new TableReader(client, _claims).ReadRecordsAsync() is not { } claims) return;
        foreach (var race in _winners.Keys)
            if (!claims.Keys.Any(key => key.EndsWith($"-{race}", StringComparison.Ordinal)))
                _claims.Report($"a claim of race {race} was answered, but no record has its name");
    }

    public void Finish()
    {
        foreach (var table in AllTables) table.CheckWrites(run.CrossGroup.Log.All.Select(each => each.Write));
    }

    private SimulatedClient NewClient() => new(run, run.NewHistoryNumber());

    private async Task OwnAsync(IndexedTable table)
    {
        var client = NewClient();
        for (var owner = new TableOwner(client, table); !client.IsOver && !run.IsHalted; await owner.StepAsync())
            await run.CrossGroup.Pace.WaitAsync(client);
    }

    private async Task WorkAsync(SimulatedClient client)
    {
        for (var lastRace = -1L; !client.IsOver && !run.IsHalted;)
        {
            await run.CrossGroup.Pace.WaitAsync(client);
            var (table, race) = (client.Random.Pick(_tables), client.Time / RaceNanoseconds);
            if (_claims.HasNames && race > lastRace) await ClaimAsync(client, lastRace = race);
            else if (table.HasNames && client.Random.Chance(45)) await new TableReader(client, table).QueryAsync();
            else await new TableWriter(client, table).WriteAsync();
        }
    }

    private async Task ClaimAsync(SimulatedClient client, long race)
    {
        var (key, name) = ($"{_claims.Prefix}{client.Number}-{race}", $"{client.Random.Pick(["race", "RACE"])}-{race}");
        if (await new TableWriter(client, _claims).PutNameAsync(key, name) is not { } hasWon) return;
        _winners[race] = _winners.GetValueOrDefault(race) + (hasWon ? 1 : 0);
        if (_winners[race] > 1) _claims.Report($"two writers got the unique name {name}");
        if (!hasWon) run.Count("races for a unique value lost");
    }
}
