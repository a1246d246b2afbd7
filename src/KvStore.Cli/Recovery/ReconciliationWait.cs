using System.Globalization;
using KvStore.Cli.Membership;
using KvStore.Client;

namespace KvStore.Cli.Recovery;

/// <summary>
/// Waits after a recovery until every group has a leader, has reconciled its lock fences and leases, and has resolved
/// its open transactions. This class only polls, because the nodes do that work themselves.
/// </summary>
/// <param name="lost">The nodes that the recovery has declared lost.</param>
/// <param name="time">Measures how long an obstacle has lasted.</param>
internal sealed class ReconciliationWait(IReadOnlyCollection<ulong> lost, TimeProvider time)
{
    /// <summary>
    /// The number of consecutive polls that must show no work. One poll is not enough, because a group can finish
    /// notifying another group between two status calls of that poll.
    /// </summary>
    private const int QuietPollsMin = 2;
    private const int PollsPerReport = 50;
    private const string NoLeader = "has no leader";
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(5);
    /// <summary>
    /// The timeout for a reconciliation step while its group keeps applying log entries. A limit is needed even then,
    /// because those entries may be client writes while the step itself is stuck.
    /// </summary>
    private static readonly TimeSpan BusyStepTimeout = TimeSpan.FromHours(1);

    private readonly BlockedOperationTimeout _obstacles = new(CommandLine(lost), time);
    /// <summary>
    /// Detects a stalled step. It is reset whenever the leader of an unfinished group applies an entry.
    /// </summary>
    private readonly BlockedOperationTimeout _idleSteps = new(CommandLine(lost), time);
    private readonly Dictionary<ulong, ulong> _applied = [];

    /// <summary>
    /// The log index that each group's leader must apply before its status is trusted. A new leader reports nothing to
    /// reconcile until it has applied the log that it was elected with.
    /// </summary>
    private readonly Dictionary<ulong, ulong> _logEnds = [];
    private readonly HashSet<string> _reportedTransactions = new(StringComparer.Ordinal);

    /// <exception cref="CommandException">The reconciliation cannot finish without an operator.</exception>
    public async Task RunAsync(KvClient client, TextWriter progress, CancellationToken cancellationToken)
    {
        for (var (polls, quiet) = (1, 0); quiet < QuietPollsMin; polls++)
        {
            await Ambient.Delay(Pause, cancellationToken);
            var map = await client.Cluster.MapAsync(cancellationToken);
            var survivors = map with
            {
                Nodes = [.. map.Nodes.Where(node => !lost.Contains(node.Id) && node.State != KvNodeState.Expected)],
            };
            var states = await NodeStates.AskAsync(client, survivors, cancellationToken);
            foreach (var torn in TakeTornTransactions(states)) progress.WriteLine($"kvctl: {torn}");
            var pending = Observe(map, states);
            quiet = pending.Count == 0 ? quiet + 1 : 0;
            if (polls % PollsPerReport != 0) continue;
            foreach (var line in pending) progress.WriteLine($"kvctl: {line}");
        }
    }

    /// <summary>
    /// Returns the transactions that may have been applied only in part, except those that an earlier call has already
    /// returned.
    /// </summary>
    internal IReadOnlyList<string> TakeTornTransactions(IReadOnlyList<NodeState> states) =>
    [
        .. states.SelectMany(state => state.Status?.Replicas ?? []).SelectMany(replica => replica.TornTransactions)
            .Where(_reportedTransactions.Add),
    ];

    /// <summary>Returns one sentence for each group that has work left.</summary>
    /// <exception cref="CommandException">The same obstacle has lasted too long.</exception>
    internal IReadOnlyList<string> Observe(KvClusterMap map, IReadOnlyList<NodeState> states)
    {
        var leaders = states.SelectMany(state => state.Status?.Replicas ?? [])
            .Where(replica => replica.Role == "leader").ToLookup(replica => replica.Group);
        var pending = map.Groups
            .Select(group => (group.Id, Work: WorkOf(leaders[group.Id].MaxBy(leader => leader.Term))))
            .Where(group => group.Work.Length > 0).ToList();
        var lines = pending.ConvertAll(
            group => string.Create(CultureInfo.InvariantCulture, $"group {group.Id} {group.Work}"));
        var leaderless = pending.FindIndex(group => group.Work == NoLeader);
        var hasAdvanced = NoteApplied(pending.SelectMany(group => leaders[group.Id]));
        _obstacles.Observe(lines.Count == 0 ? null
            : new Obstacles(map, states).ToRecover()
            ?? (leaderless >= 0 ? Stalled(lines[leaderless], LeaderTimeout)
                : Stalled(string.Join("; ", lines), BusyStepTimeout)));
        _idleSteps.Observe(lines.Count == 0 || hasAdvanced ? null : Stalled(string.Join("; ", lines), StepTimeout));
        return lines;
    }

    /// <summary>Records the applied indexes, and returns whether any has advanced since it was last recorded.</summary>
    private bool NoteApplied(IEnumerable<KvReplicaStatus> leaders)
    {
        var hasAdvanced = false;
        foreach (var leader in leaders)
        {
            if (_applied.TryAdd(leader.Group, leader.AppliedIndex) || leader.AppliedIndex <= _applied[leader.Group])
                continue;
            _applied[leader.Group] = leader.AppliedIndex;
            hasAdvanced = true;
        }
        return hasAdvanced;
    }

    private static string CommandLine(IReadOnlyCollection<ulong> lost) =>
        lost.Count == 0 ? "cluster recover" : $"cluster recover --lost {string.Join(',', lost)}";

    private static Obstacle Stalled(string work, TimeSpan timeLimit) => new(
        $"{work}. Check with `kvctl cluster status` that the remaining nodes run, reach each other and have free "
        + "disk space", timeLimit);

    private string WorkOf(KvReplicaStatus? leader)
    {
        if (leader is null) return NoLeader;
        var end = Math.Min(_logEnds.GetValueOrDefault(leader.Group, ulong.MaxValue), leader.LastIndex);
        _logEnds[leader.Group] = end;
        return leader.AppliedIndex < end ? "is applying its log" : leader.Reconciliation;
    }
}
