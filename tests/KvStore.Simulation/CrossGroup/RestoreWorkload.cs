using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Runs bank transfers under a continuous backup and skewed wall clocks. At the end, every recovery point is restored
/// and must have the correct total balance. All writes of a transaction must have the same timestamp, and no value that
/// the transaction read or replaced may have a later timestamp.
/// </summary>
internal sealed class RestoreWorkload(SimulationRun run, string name) : TransferWorkload(run, name)
{
    private readonly KeyspaceBackup _backup = new(run);
    private Task? _held;

    /// <summary>
    /// Starts the transfers only after the retention holds are in place, so that the backup contains every write to the
    /// accounts.
    /// </summary>
    public override async Task RunAsync(SimulatedClient client)
    {
        var isFirst = _held is null;
        await (_held ??= _backup.StartAsync());
        await (isFirst
            ? Task.WhenAll([base.RunAsync(client), WrongWallClocks.RunAsync(Run), .. _backup.Follow()])
            : base.RunAsync(client));
    }

    public override async Task ReadAllAsync(SimulatedClient client)
    {
        await base.ReadAllAsync(client);
        await _backup.CatchUpAsync();
    }

    public override void Finish()
    {
        base.Finish();
        _backup.RestoreEverySecond(key => Teams.Any(bank => bank.Has(key)), (source, state) =>
        {
            foreach (var bank in Teams) bank.Audit(source, state);
        });
        CheckDates([.. _backup.Changes]);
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
