using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>
/// A standby follows a continuous backup while both clusters have faults. It takes over either by a switchover under
/// load, or by a promotion after the idle primary is lost. Neither may lose a write.
/// </summary>
internal sealed class Standby(StackWorld world, bool switchesOver) : Procedure(world)
{
    private Site _standby = null!;
    private Action _stop = null!;

    public override Site Serving => switchesOver ? _standby : Primary;

    public override async Task PrepareAsync()
    {
        _standby = await World.StartSecondSiteAsync();
        _stop = Operator.Supervise(Primary, "backup run backups-a --every 1s");
        await World.PassAsync(3);
        _stop += Operator.Supervise(_standby, "standby run backups-a");
        await using var client = World.Connect(_standby);
        while ((await client.Cluster.Standby.GetRoleAsync()).AppliedUntil is null) await World.PassAsync(0.5);
    }

    public override async Task DuringFaultsAsync()
    {
        var faults = _standby.DisturbAsync(8, 0);
        if (switchesOver)
        {
            await World.PassUpToAsync(8);
            Primary.Progress.IsOver = true;
            await Operator.RepeatAsync(_standby, $"standby switchover backups-a --primary {Primary.Endpoints()}");
            _stop();
        }
        await faults;
    }

    public override async Task AfterwardsAsync()
    {
        if (!switchesOver)
        {
            var content = await ReadAllAsync(Primary);
            await World.PassAsync(ProgressCheck.CallBound.TotalSeconds);
            Primary.Destroy();
            await Task.WhenAll(_standby.DisturbAsync(3, 0),
                Operator.RepeatAsync(_standby, "standby promote backups-a --yes"));
            _stop();
            await RequireContentAsync(_standby, content);
        }
        await RequireServiceAsync(_standby);
    }
}
