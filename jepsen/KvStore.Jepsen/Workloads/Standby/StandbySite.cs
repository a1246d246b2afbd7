using KvStore.Backup;
using KvStore.Client;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Workloads.Standby;

/// <summary>
/// A standby cluster and its follower. Until they are healed, the follower is interrupted and started again at random
/// times, and the nodes are killed one at a time.
/// </summary>
internal sealed class StandbySite : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250), Timeout = TimeSpan.FromSeconds(60);

    private readonly ProcessCluster _cluster;
    private readonly CancellationTokenSource _faults = new(), _stop = new();
    private readonly Task _following;
    private readonly Task _killing;

    private StandbySite(ProcessCluster cluster, string location)
    {
        (_cluster, Backup) = (cluster, new KvBackupStore(location));
        Client = KvClient.Create(cluster.Endpoints, new KvClientOptions { Timeout = Timeout });
        (_following, _killing) = (Task.Run(FollowAsync), Task.Run(KillAsync));
    }

    public KvClient Client { get; }

    public KvBackupStore Backup { get; }

    /// <summary>Starts the same server as the primary's, on two nodes fewer.</summary>
    public static async Task<StandbySite> StartAsync(WorkloadContext site, string location,
        CancellationToken cancellationToken)
    {
        var model = site.Cluster.Nodes[0];
        var options = new ClusterOptions
        {
            Server = model.Server, Environment = model.Environment, Directory = Path.Combine(site.Directory, "standby"),
            Nodes = Math.Max(1, site.Cluster.Nodes.Count - 2),
        };
        return new StandbySite(await ProcessCluster.StartAsync(options, cancellationToken), location);
    }

    /// <summary>Ends the faults, and waits until the standby can be promoted.</summary>
    /// <exception cref="InvalidOperationException">A node has exited by itself.</exception>
    public async Task HealAsync()
    {
        await _faults.CancelAsync();
        await _killing;
        await _cluster.WaitReadyAsync(CancellationToken.None);
        using var limit = new CancellationTokenSource(Timeout);
        while ((await Client.Cluster.Standby.GetRoleAsync(limit.Token)).AppliedUntil is null)
            await await Task.WhenAny(_following, Task.Delay(Pause, limit.Token));
    }

    public async ValueTask DisposeAsync()
    {
        await _faults.CancelAsync();
        await _stop.CancelAsync();
        // A failure was either reported by HealAsync, or has made the promotion fail.
        await Task.WhenAll(_following, _killing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Client.DisposeAsync();
        await _cluster.DisposeAsync();
        Backup.Dispose();
        _faults.Dispose();
        _stop.Dispose();
    }

    private async Task FollowAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            using var life = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            if (!_faults.IsCancellationRequested) life.CancelAfter(Random.Shared.Next(200, 2000));
            try
            {
                await new KvStandby(Client).RunAsync(Backup, null, life.Token);
                return;
            }
            catch (Exception e) when (life.IsCancellationRequested || e is KvException { IsTransient: true })
            {
                await Task.Delay(Pause, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task KillAsync()
    {
        while (true)
        {
            await Task.Delay(Random.Shared.Next(2000, 5000), _faults.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_faults.IsCancellationRequested) return;
            await _cluster.WaitReadyAsync(CancellationToken.None);
            _cluster.Nodes[Random.Shared.Next(_cluster.Nodes.Count)].Kill();
            _cluster.Heal();
        }
    }
}
