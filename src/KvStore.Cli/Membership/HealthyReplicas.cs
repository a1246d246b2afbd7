using KvStore.Client;

namespace KvStore.Cli.Membership;

/// <summary>
/// Finds the replicas that are running, know a leader, and have applied everything that their group had committed when
/// the nodes were first asked. Followers trail their leader slightly, so a node that is behind is asked again for about
/// a second.
/// </summary>
internal static class HealthyReplicas
{
    private const int RepeatsMax = 5;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    public static async Task<HashSet<(ulong Group, ulong Id)>> FindAsync(IReadOnlyList<NodeState> states,
        Func<KvNode, Task<NodeState>> askAgain, CancellationToken cancellationToken)
    {
        var committed = states.SelectMany(Following).GroupBy(replica => replica.Group)
            .ToDictionary(group => group.Key, group => group.Max(replica => replica.CommitIndex));
        HashSet<(ulong Group, ulong Id)> healthy = [];
        for (var repeats = 0; ; repeats++)
        {
            healthy.UnionWith(
                states.SelectMany(Following).Where(HasCaughtUp).Select(replica => (replica.Group, replica.Id)));
            var behind = states.Where(state => !Following(state).All(HasCaughtUp)).ToList();
            if (behind.Count == 0 || repeats == RepeatsMax) return healthy;
            await Ambient.Delay(Pause, cancellationToken);
            states = await Task.WhenAll(behind.Select(state => askAgain(state.Node)));
        }

        bool HasCaughtUp(KvReplicaStatus replica) => replica.AppliedIndex >= committed.GetValueOrDefault(replica.Group);
    }

    private static IEnumerable<KvReplicaStatus> Following(NodeState state) =>
        state.Status?.Replicas.Where(replica => replica is { StoppedReason: "", Leader: not 0 }) ?? [];
}
