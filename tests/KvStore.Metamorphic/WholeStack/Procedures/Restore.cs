using KvStore.Client;
using KvStore.Metamorphic.WholeStack.Workloads;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>
/// Takes a backup during the faults, and restores it into a second cluster under faults of its own. A continuous
/// backup must restore everything, and a full backup a consistent state.
/// </summary>
internal sealed class Restore(StackWorld world) : Procedure(world)
{
    private readonly bool _isContinuous = world.Random.Chance(60);
    private Action? _stopBackup;

    public override async Task DuringFaultsAsync()
    {
        if (_isContinuous) _stopBackup = Operator.Supervise(Primary, "backup run backups-a --every 1s");
        else await Operator.RepeatAsync(Primary, "backup create backups-a");
    }

    public override async Task AfterwardsAsync()
    {
        var content = await ReadAllAsync(Primary);
        if (_isContinuous) await World.PassAsync(ProgressCheck.CallBound.TotalSeconds);
        _stopBackup?.Invoke();
        Primary.Destroy();
        var target = await World.StartSecondSiteAsync();
        await Task.WhenAll(target.DisturbAsync(4, 0),
            Operator.RepeatAsync(target, "restore backups-a", hasFinished: "the cluster is not empty"));
        await using var client = World.Connect(target);
        Require(await client.Keyspace("system").GetAsync("restore") is null, "the restore is unfinished");
        if (_isContinuous) await RequireContentAsync(target, content);
        Require(Bank.TotalOf(await client.ScanAsync(KvRange.All).ToListAsync()) == 0, "a transfer is restored in part");
        await RequireServiceAsync(target);
    }
}
