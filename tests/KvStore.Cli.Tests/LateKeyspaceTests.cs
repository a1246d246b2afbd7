using System.Reflection;
using KvStore.Backup.Clusters;
using KvStore.Backup.Continuous;
using KvStore.Backup.Following;
using KvStore.Backup.Progress;
using KvStore.Backup.Standby;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>A new keyspace is missing from the outdated cluster map that a backup or a follower receives.</summary>
public sealed class LateKeyspaceTests : IDisposable
{
    private readonly string _location = Directory.CreateTempSubdirectory("kvstore-late-").FullName;

    public void Dispose() => Directory.Delete(_location, recursive: true);

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_standby_applies_the_first_writes_of_such_a_keyspace_and_its_drop()
    {
        await using var sites = await TwoSites.StartAsync();
        await using var primary = await sites.A.ConnectAsync();
        await using var standby = await sites.B.ConnectAsync();
        var (time, notices) = (TimeProvider.System, new Notices(static _ => { }, static _ => { }));
        var (source, copy) = (LaggingCluster.Of(primary), LaggingCluster.Of(standby));
        using var storage = new DirectoryStorage(_location);
        await using var backup = new ContinuousBackup((IBackupCluster)source, storage, null, new(), time, notices);
        var site = new Site((IBackupCluster)copy, standby.Cluster.Standby,
            new ConnectedChanges(standby, time, notices));
        var follower = new StandbyFollower(site, new FollowedBackup(storage, null), new(), time, notices);
        await CatchUpAsync();

        (source.OldMap, copy.OldMap) = (await primary.Cluster.MapAsync(), await standby.Cluster.MapAsync());
        await TwoSites.RunAsync(sites.A, "keyspace", "create", "late");
        await TwoSites.RunAsync(sites.A, "put", "key", "value", "--keyspace", "late");
        await CatchUpAsync();
        source.OldMap = null;
        await CatchUpAsync();

        Assert.Equal("value",
            (await TwoSites.RunAsync(sites.B, "get", "key", "--keyspace", "late", "--consistency", "stale")).Trim());

        // The primary's drop waits for the backup.
        var drop = primary.Keyspaces.DropAsync("late");
        while (!drop.IsCompleted) await CatchUpAsync();
        await drop;
        await primary.Keyspaces.CreateAsync("late");
        await CatchUpAsync();
        Assert.Null(await standby.Keyspace("late").GetAsync("key", TwoSites.Stale));

        Task CatchUpAsync()
        {
            var now = time.GetUtcNow();
            return Patiently.UntilAsync(async () =>
            {
                await backup.StepAsync(default);
                await follower.StepAsync(default);
                return (await standby.Cluster.Standby.GetRoleAsync()).AppliedUntil > now;
            }, "the standby has caught up");
        }
    }

    /// <summary>Forwards all calls, but can return an old map, as a partitioned node does.</summary>
    public class LaggingCluster : DispatchProxy
    {
        public object? Target { get; set; }

        public KvClusterMap? OldMap { get; set; }

        public static LaggingCluster Of(KvClient client)
        {
            var lagging = (LaggingCluster)Create<IBackupCluster, LaggingCluster>();
            lagging.Target = new ConnectedCluster(client);
            return lagging;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            OldMap is not null && targetMethod!.Name == nameof(IBackupCluster.MapAsync)
                ? Task.FromResult(OldMap) : targetMethod!.Invoke(Target, args);
    }
}
