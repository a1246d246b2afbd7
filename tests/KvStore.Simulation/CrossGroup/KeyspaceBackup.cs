using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;

namespace KvStore.Simulation.CrossGroup;

/// <summary>A continuous backup of the default keyspace, whose ranges must not move.</summary>
internal sealed class KeyspaceBackup(SimulationRun run)
{
    private static readonly TimeSpan SaveInterval = TimeSpan.FromSeconds(1);

    private readonly List<RangeBackup> _ranges = [];

    public IEnumerable<RangeBackup.Change> Changes => _ranges.SelectMany(range => range.Changes);

    /// <summary>
    /// Starts the backup by placing a retention hold on each range. Earlier writes are not backed up.
    /// </summary>
    public Task StartAsync()
    {
        run.NewestMap();
        _ranges.AddRange(run.CrossGroup.Ranges.Select(
            range => new RangeBackup(new SimulatedClient(run, run.NewHistoryNumber()), range)));
        return CatchUpAsync();
    }

    /// <summary>Starts one task per range. Each task saves its range's new writes until fault injection ends.</summary>
    public IEnumerable<Task> Follow() => _ranges.Select(FollowAsync);

    public Task CatchUpAsync() => Task.WhenAll(_ranges.Select(AdvanceAsync));

    /// <summary>
    /// Simulates point-in-time restores of the keys that <paramref name="selects"/> accepts, and calls
    /// <paramref name="audit"/> with each restored state. Every second in which such a key changed is restored.
    /// </summary>
    public void RestoreEverySecond(Func<string, bool> selects, Action<string, SortedDictionary<string, string>> audit)
    {
        var changes = Changes.Where(change => selects(change.Key)).ToList();
        foreach (var second in changes.Select(change => change.Second).Distinct().Order())
        {
            var state = new SortedDictionary<string, string>(StringComparer.Ordinal);
            foreach (var change in changes.Where(change => change.Second <= second)) state[change.Key] = change.Value!;
            audit($"the restore of second {second}", state);
            run.Count("restores to a second");
        }
    }

    private async Task AdvanceAsync(RangeBackup range)
    {
        while (!run.IsHalted && !await range.AdvanceAsync()) await run.Cluster.DelayAsync(SaveInterval);
    }

    private async Task FollowAsync(RangeBackup range)
    {
        while (!run.IsOver && !run.IsHalted)
        {
            await run.Cluster.DelayAsync(SaveInterval);
            await range.AdvanceAsync();
        }
    }
}
