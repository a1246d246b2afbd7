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
    private Bystanders _bystanders = null!;
    private Tenants? _tenants;

    public override Site Serving => switchesOver ? _standby : Primary;

    public override async Task PrepareAsync()
    {
        _standby = await World.StartSecondSiteAsync();
        _stop = Operator.Supervise(Primary, "backup run backups-a --every 1s");
        await World.PassAsync(3);
        _stop += Operator.Supervise(_standby, "standby run backups-a");
        await using var client = World.Connect(_standby);
        while ((await client.Cluster.Standby.GetRoleAsync()).AppliedUntil is null) await World.PassAsync(0.5);
        await (_bystanders = new Bystanders(World, _standby)).PrepareAsync();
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
        else _tenants = new Tenants(World);
        await faults;
    }

    public override async Task AfterwardsAsync()
    {
        if (!switchesOver) await PromoteAsync();
        await RequireServiceAsync(_standby);
        await _bystanders.CheckAsync();
    }

    /// <summary>The primary's last writes meet lagging maps, and often a location that caches missing names.</summary>
    private async Task PromoteAsync()
    {
        // A drop that the backup has missed would hold the log's time back, so at first keyspaces are only created.
        await _tenants!.DisposeAsync();
        await World.PassAsync(1.5);
        (Operator.Maps.IsEnabled, Operator.Maps.Unlucky) = (true, Primary);
        await using (new Tenants(World, count: 1, dropPercent: 0)) await World.PassAsync(3);
        (Operator.Maps.Unlucky, _tenants) = (null, new Tenants(World));
        await World.PassAsync(5);
        var endCaching = World.Random.Chance(70) ? Operator.CacheMissingNames(_standby, "backups-a") : null;
        await World.PassAsync(0.5);
        await _tenants.DisposeAsync();
        Operator.Maps.IsEnabled = false;
        var content = await ReadAllAsync(Primary);
        await World.PassAsync(ProgressCheck.CallBound.TotalSeconds);
        Primary.Destroy();
        if (endCaching is not null) World.Clock.After(TimeSpan.FromSeconds(3 + World.Random.Next(6)), endCaching);
        await Task.WhenAll(_standby.DisturbAsync(3, 0),
            Operator.RepeatAsync(_standby, "standby promote backups-a --yes"));
        _stop();
        await RequireContentAsync(_standby, content);
    }
}
