using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// The bank under a continuous backup and wrong wall clocks. In the end it is restored to every second, and each
/// restored state must have the exact total. All writes of a transaction have one date, which is not earlier than the
/// dates of the values that it read or replaced.
/// </summary>
internal sealed class RestoreWorkload(SimulationRun run, string name) : TransferWorkload(run, name)
{
    private static readonly TimeSpan SaveInterval = TimeSpan.FromSeconds(1);

    private readonly List<RangeBackup> _backups = [];
    private Task? _held;

    /// <summary>The banks start after the holds are placed, so the saved writes are their whole history.</summary>
    public override async Task RunAsync(SimulatedClient client)
    {
        var isFirst = _held is null;
        await (_held ??= HoldAsync());
        await (isFirst
            ? Task.WhenAll([base.RunAsync(client), WrongWallClocks.RunAsync(Run), .. _backups.Select(FollowAsync)])
            : base.RunAsync(client));
    }

    public override async Task ReadAllAsync(SimulatedClient client)
    {
        await base.ReadAllAsync(client);
        await Task.WhenAll(_backups.Select(AdvanceAsync));
    }

    public override void Finish()
    {
        base.Finish();
        var changes = _backups.SelectMany(backup => backup.Changes).ToList();
        RestoreEverySecond([.. changes.Where(change => Teams.Any(bank => bank.Has(change.Key)))]);
        CheckDates(changes);
    }

    private Task HoldAsync()
    {
        Run.NewestMap();
        _backups.AddRange(Run.CrossGroup.Ranges.Select(
            range => new RangeBackup(new SimulatedClient(Run, Run.NewHistoryNumber()), range)));
        return Task.WhenAll(_backups.Select(AdvanceAsync));
    }

    private async Task AdvanceAsync(RangeBackup backup)
    {
        while (!Run.IsHalted && !await backup.AdvanceAsync()) await Run.Cluster.DelayAsync(SaveInterval);
    }

    private async Task FollowAsync(RangeBackup backup)
    {
        while (!Run.IsOver && !Run.IsHalted)
        {
            await Run.Cluster.DelayAsync(SaveInterval);
            await backup.AdvanceAsync();
        }
    }

    private void RestoreEverySecond(List<RangeBackup.Change> changes)
    {
        foreach (var second in changes.Select(change => change.Second).Distinct().Order())
        {
            var state = new SortedDictionary<string, string>(StringComparer.Ordinal);
            foreach (var change in changes.Where(change => change.Second <= second)) state[change.Key] = change.Value!;
            foreach (var bank in Teams) bank.Audit($"the restore of second {second}", state);
            Run.Count("restores to a second");
        }
    }

    private void CheckDates(List<RangeBackup.Change> changes)
    {
        var (ofWrite, ofKey) = (new Dictionary<long, ulong>(), new Dictionary<string, ulong>());
        foreach (var change in changes)
        {
            if (ofKey.GetValueOrDefault(change.Key) > change.Second)
                Wrong($"{change} replaces a value of second {ofKey[change.Key]}");
            ofKey[change.Key] = change.Second;
            if (ValueTag.WriterOf(change.Value) is { } id && !ofWrite.TryAdd(id, change.Second)
                && ofWrite[id] != change.Second)
                Wrong($"{change} belongs to a transaction that has another write in second {ofWrite[id]}");
        }
        foreach (var (id, second) in ofWrite)
            foreach (var cause in Run.CrossGroup.Writes[id].ReadFrom.Where(
                cause => ofWrite.GetValueOrDefault(cause) > second))
                Wrong($"write {id} of second {second} has read write {cause} of second {ofWrite[cause]}");
    }

    private void Wrong(string violation) => Run.Findings.Report(RangeBackup.Check, violation);
}
