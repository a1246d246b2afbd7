using KvStore.Backup;
using KvStore.Backup.Clusters;
using KvStore.Backup.Continuous;
using KvStore.Backup.Following;
using KvStore.Backup.Full;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Standby;
using KvStore.Metamorphic.Stack;

namespace KvStore.Metamorphic.Disturbances;

/// <summary>Runs the backup library against the cluster, with its files in memory.</summary>
internal sealed class BackupAndRestore(TestCluster cluster)
{
    private static readonly KvBackupOptions FullBackup = new() { Parallelism = 2 };
    private static readonly string[] Harmless = ["trying again", "no keys", "being built", "was still running"];

    private readonly MemoryStorage _storage = new(new KvctlLife(), cluster.Time);
    private readonly List<string> _warnings = [];
    private Task? _log;
    private bool _isStopping;

    private Notices Notices => new(static _ => { }, _warnings.Add);

    /// <summary>Starts a continuous backup, and waits for its first recovery point.</summary>
    public async Task StartLogAsync()
    {
        var isRestorable = false;
        _log = RunLogAsync(new KvContinuousBackupOptions
        {
            Interval = TimeSpan.FromSeconds(2), FullBackup = FullBackup, OnRestorable = _ => isRestorable = true,
        });
        while (!isRestorable && !_log.IsCompleted) await cluster.Time.SettleAsync();
    }

    /// <summary>Saves the current state and restores it into a new cluster. Returns the kind of backup.</summary>
    /// <param name="disturbStandby">
    /// If set, the new cluster starts as a standby, and this function disturbs it before its promotion. If null, the
    /// backup is restored directly.
    /// </param>
    public async Task<string> RestoreIntoNewClusterAsync(Func<Task>? disturbStandby)
    {
        if (_log is null)
        {
            using var old = cluster.Connect();
            await new FullBackupWriter(new ConnectedCluster(old), _storage, null, FullBackup, cluster.Time, Notices)
                .CreateAsync(default);
        }
        else
        {
            await cluster.Time.PassAsync(6);
            _isStopping = true;
            await _log;
        }
        await cluster.ReplaceAsync();
        await (disturbStandby is null ? RestoreAsync() : FollowAndPromoteAsync(disturbStandby));
        // Four warnings are harmless: a retry after a restart, an empty early backup, the index builds of a promotion,
        // and a promotion within seconds of the last segment. Any other warning reports data loss.
        if (_warnings.Find(warning => !Harmless.Any(warning.Contains)) is { } loss)
            throw new ViolationException($"the backup warned: {loss}");
        return _log is null ? "FullBackup" : disturbStandby is null ? "ContinuousBackup" : "Standby";
    }

    private async Task RestoreAsync()
    {
        using var client = cluster.Connect();
        var target = RestoreTarget.WholeCluster;
        var source = await RestoreSourceSelector.SelectAsync(_storage, target, at: null, null, cluster.Time.GetUtcNow(),
            Notices, default);
        await new Restorer(new ConnectedCluster(client), target, cluster.Time, Notices)
        {
            Keyspaces = new KeyspaceRestorer(client, target, cluster.Time, Notices), Users = new UserRestorer(client),
        }.RunAsync(source, null, default);
    }

    private async Task FollowAndPromoteAsync(Func<Task> disturb)
    {
        using var client = cluster.Connect();
        var site = new Site(new ConnectedCluster(client), client.Cluster.Standby,
            new ConnectedChanges(client, cluster.Time, Notices));
        var backup = new FollowedBackup(_storage, UserKey: null);
        var follower = new StandbyFollower(site, backup, new KvStandbyOptions(), cluster.Time, Notices);
        for (var hasAdvanced = true; hasAdvanced;) hasAdvanced = await follower.StepAsync(default);
        await disturb();
        await new Promotion(site, backup, cluster.Time, Notices, _ => cluster.Time.SettleAsync())
            .RunAsync(new KvPromotionOptions(), default);
    }

    private async Task RunLogAsync(KvContinuousBackupOptions options)
    {
        using var client = cluster.Connect();
        using var stop = new CancellationTokenSource();
        await using var backup =
            new ContinuousBackup(new ConnectedCluster(client), _storage, null, options, cluster.Time, Notices);
        var running = backup.RunAsync(stop.Token);
        while (!_isStopping && !running.IsCompleted) await cluster.Time.PassAsync(1);
        await stop.CancelAsync();
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (running.IsFaulted) await running;
    }
}
