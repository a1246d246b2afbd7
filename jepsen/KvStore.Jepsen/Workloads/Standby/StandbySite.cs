using KvStore.Backup;
using KvStore.Client;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Workloads.Standby;

/// <summary>
/// A standby cluster, its follower and the primary's backup. Until they are healed, the follower, the backup and the
/// nodes are killed at random times, each at least once.
/// </summary>
internal sealed class StandbySite : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250), Timeout = TimeSpan.FromSeconds(60);

    private readonly ProcessCluster _cluster;
    private readonly CancellationTokenSource _faults = new();
    private readonly SupervisedCommand _backup;
    private readonly SupervisedCommand _follower;
    private Task _killing = Task.CompletedTask;

    /// <param name="cluster">The empty cluster that becomes the standby. The caller disposes it.</param>
    /// <param name="primary">The cluster to follow.</param>
    /// <param name="directory">Receives the backup and the logs.</param>
    public StandbySite(ProcessCluster cluster, ProcessCluster primary, string directory)
    {
        var location = Directory.CreateDirectory(Path.Combine(directory, "backups")).FullName;
        (_cluster, Backup, Client) = (cluster, new KvBackupStore(location), Connect(cluster));
        _backup = new SupervisedCommand(Path.Combine(directory, "backup.log"),
            () => ["backup", "run", location, "--every", "250ms", "--allow-plaintext", .. AccessTo(primary)]);
        _follower = new SupervisedCommand(Path.Combine(directory, "follower.log"),
            () => ["standby", "run", location, .. AccessTo(cluster)]);
    }

    public KvClient Client { get; }

    public KvBackupStore Backup { get; }

    /// <summary>Starts the same server as the primary's, on two nodes fewer.</summary>
    public static Task<ProcessCluster> StartClusterAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        var model = site.Cluster.Nodes[0];
        var options = new ClusterOptions
        {
            Server = model.Server, Environment = model.Environment, Directory = Path.Combine(site.Directory, "standby"),
            Nodes = Math.Max(1, site.Cluster.Nodes.Count - 2),
            SharedCertificates = site.Cluster.TakesTls ? site.Cluster.Certificates : null,
        };
        return ProcessCluster.StartAsync(options, cancellationToken);
    }

    /// <summary>Creates a patient client that lists all nodes of the given sites.</summary>
    public static KvClient Connect(params ProcessCluster[] sites)
    {
        var options = new KvClientOptions { Timeout = Timeout };
        return KvClient.Create(sites.SelectMany(site => site.Endpoints),
            sites[0].TakesTls ? sites[0].Certificates!.In(options) : options);
    }

    /// <summary>Starts the faults once the standby follows the log, through which all later writes must pass.</summary>
    public async Task BeginFaultsAsync(int seed, CancellationToken cancellationToken)
    {
        await AwaitAppliedAsync(DateTimeOffset.MinValue, cancellationToken);
        _killing = KillAsync(new Random(seed));
    }

    /// <summary>Ends the faults, and waits until the standby has all writes that were made during them.</summary>
    /// <exception cref="InvalidOperationException">A node, the backup or the follower has exited by itself.</exception>
    public async Task HealAsync()
    {
        var end = DateTimeOffset.UtcNow;
        await _faults.CancelAsync();
        await _killing;
        // A nemesis may have switched the primary to TLS since the backup was started.
        _backup.Kill();
        await AwaitAppliedAsync(end, CancellationToken.None);
    }

    /// <summary>Kills the backup for good, which is all that the standby notices when the primary is lost.</summary>
    public Task LosePrimaryAsync() => _backup.StopAsync();

    public async ValueTask DisposeAsync()
    {
        await _faults.CancelAsync();
        // A failure was either reported by HealAsync, or the run has already failed for another reason.
        await _killing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _backup.DisposeAsync();
        await _follower.DisposeAsync();
        await Client.DisposeAsync();
        Backup.Dispose();
        _faults.Dispose();
    }

    private static string[] AccessTo(ProcessCluster cluster)
    {
        string[] endpoints = ["--endpoints", string.Join(',', cluster.Endpoints)];
        if (!cluster.TakesTls) return endpoints;
        var files = cluster.Certificates!.In(new KvClientOptions());
        return [.. endpoints, "--ca", files.AuthorityFile!, "--cert", files.CertificateFile!];
    }

    private async Task AwaitAppliedAsync(DateTimeOffset time, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(2 * Timeout);
        while (!((await Client.Cluster.Standby.GetRoleAsync(limit.Token)).AppliedUntil > time))
            await await Task.WhenAny(_backup.Running, _follower.Running, Task.Delay(Pause, limit.Token));
    }

    private async Task KillAsync(Random random)
    {
        Action[] kills = [_backup.Kill, _follower.Kill, KillNode];
        do
        {
            random.Shuffle(kills);
            foreach (var kill in kills)
            {
                await Task.Delay(random.Next(300, 2000), _faults.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                kill();
            }
            await _cluster.WaitReadyAsync(CancellationToken.None);
        }
        while (!_faults.IsCancellationRequested);

        void KillNode()
        {
            _cluster.Nodes[random.Next(_cluster.Nodes.Count)].Kill();
            _cluster.Heal();
        }
    }
}
