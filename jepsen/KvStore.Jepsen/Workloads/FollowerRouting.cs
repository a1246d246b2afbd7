using KvStore.Client;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Reports;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Steers requests away from the leader of their key, so that a node must forward them. It has no effect before
/// <see cref="TrackAsync"/>, and lags briefly behind an election or a move. Thread-safe.
/// </summary>
internal sealed class FollowerRouting(int nodes)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200), AskTimeout = TimeSpan.FromSeconds(1);

    private volatile Func<string, ulong?> _leaderOf = _ => null;

    /// <summary>Returns the node, or the next one if it leads the key's group. Nodes are numbered from 0.</summary>
    public int AvoidLeader(int node, string key) => _leaderOf(key) == (ulong)node + 1 ? (node + 1) % nodes : node;

    public async Task TrackAsync(ClusterClient client, string keyspace, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            using var limit = new CancellationTokenSource(AskTimeout);
            try
            {
                var map = await client.Current.Cluster.MapAsync(limit.Token);
                var groups = GroupMap.From(map, keyspace);
                var leaders = map.Groups.ToDictionary(group => group.Id, group => group.Leader);
                _leaderOf = key => groups.GroupOf(key) is { } group ? leaders.GetValueOrDefault(group) : null;
            }
            catch (Exception e) when (e is KvException or OperationCanceledException)
            {
                // A fault has hit the node that was asked, so the last known leaders remain in use.
            }
            await Task.Delay(Interval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
