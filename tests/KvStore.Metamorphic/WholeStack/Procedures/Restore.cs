using KvStore.Backup.Continuous;
using KvStore.Client;
using KvStore.Metamorphic.WholeStack.Workloads;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Protocol.V1;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>
/// Takes backups while keyspaces come and go, and restores one into a second cluster under faults of its own. A
/// continuous backup must restore everything, and a full backup a consistent state.
/// </summary>
internal sealed class Restore(StackWorld world) : Procedure(world)
{
    private const int LaterBackups = 3;

    private readonly bool _isContinuous = world.Random.Chance(50);
    private Action? _stopBackup;
    private Tenants _tenants = null!;

    /// <summary>Adds a role of the etcd API, which is the only part of the users that needs no TLS.</summary>
    public override async Task PrepareAsync()
    {
        using var channel = new NetworkChannel(World, World.Application, Primary.Endpoints().Split(',')[0]);
        await new Users.UsersClient(channel)
            .ImportEtcdAuthAsync(new EtcdAuth { Keyspace = "etcd", Roles = { new EtcdRole { Name = "reader" } } });
    }

    public override async Task DuringFaultsAsync()
    {
        _tenants = new Tenants(World);
        if (_isContinuous) _stopBackup = Operator.Supervise(Primary, "backup run backups-0 --every 1s");
        else await Operator.RepeatAsync(Primary, "backup create backups-0");
    }

    public override async Task AfterwardsAsync()
    {
        for (var number = 1; number <= LaterBackups; number++) await BackUpAsync($"backups-{number}");
        await _tenants.DisposeAsync();
        var content = await ReadAllAsync(Primary);
        if (_isContinuous) await World.PassAsync(ProgressCheck.CallBound.TotalSeconds);
        _stopBackup?.Invoke();
        Primary.Destroy();
        var target = await World.StartSecondSiteAsync();
        var source = _isContinuous || World.Random.Chance(60) ? 0 : 1 + World.Random.Next(LaterBackups);
        // The last step deletes the marker, after which nothing identifies the restore. So all else must be done.
        await Task.WhenAll(target.DisturbAsync(4, 0),
            Operator.RepeatAsync(target, $"restore backups-{source}", hasFinished: "the cluster is not empty"));
        await using var client = World.Connect(target);
        Require(await client.Keyspace("system").GetAsync("restore") is null, "the restore is unfinished");
        Require((await client.Users.ExportAsync()).Length > 0, "the users are not restored");
        if (_isContinuous) await RequireContentAsync(target, content);
        Require(Bank.TotalOf(await client.ScanAsync(KvRange.All).ToListAsync()) == 0, "a transfer is restored in part");
        await RequireServiceAsync(target);
    }

    /// <summary>Takes a full backup on slow storage, so that drops overtake it.</summary>
    private async Task BackUpAsync(string location)
    {
        var storage = Operator.StorageAt(location);
        storage.Writing = () => World.PassUpToAsync(0.2);
        var runs = await Operator.RepeatAsync(Primary, $"backup create {location}", killsMax: 0);
        var listing = await storage.ListAsync("", CancellationToken.None);
        var backups = listing!.Folders.Count(name => name != LogFolder.Parent);
        Require(backups <= runs, $"{runs} runs of kvctl backup create have left the files of {backups} backups");
    }
}
