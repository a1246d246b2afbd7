using System.Globalization;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Recovery;

/// <summary>
/// Selects the node that takes over each group that has lost its quorum, based only on the nodes' status reports.
/// </summary>
internal sealed record RecoveryPlan(IReadOnlyList<RecoveryPlan.Step> Steps)
{
    private const string Unknown = "unknown";
    private const string GiveUpNode =
        "once that node's other groups have replicas elsewhere, stop it and add it to --lost";
    private const ulong MetaGroup = 0;

    /// <summary>The planned action for one group.</summary>
    /// <param name="Group">The group's id.</param>
    /// <param name="Node">The node that takes the group over, or 0 if no node does.</param>
    /// <param name="Does">A description of the action for the operator.</param>
    /// <param name="Replica">The most up-to-date surviving replica of the group, or null if there is none.</param>
    internal sealed record Step(ulong Group, ulong Node, string Does, KvReplicaStatus? Replica)
    {
        /// <summary>
        /// Whether the group stays without a quorum, because surviving nodes that it needs have no running replica.
        /// </summary>
        public bool IsStuck => Remedy is not null;

        /// <summary>
        /// The operator's remedy for a group that stays without a quorum, or null for any other group.
        /// </summary>
        public string? Remedy { get; init; }

        /// <summary>The node that hosts <see cref="Replica"/>. It is set even if the group keeps its quorum.</summary>
        public ulong Source { get; init; }
    }

    /// <summary>The steps in which a node takes over a group.</summary>
    public IEnumerable<Step> TakeOvers => Steps.Where(step => step.Node != 0);

    /// <summary>
    /// A description of the groups that this plan cannot recover and of the remedies, or null if there are none.
    /// </summary>
    public string? Obstacle => !Steps.Any(step => step.IsStuck) ? null
        : string.Join("; ", Steps.Where(step => step.IsStuck).GroupBy(step => step.Remedy).Select(
            same => $"{string.Join("; ", same.Select(step => $"group {step.Group} {step.Does}"))}: {same.Key}"));

    /// <summary>
    /// Formats the plan with the expected data loss. The number of lost writes has no upper bound, because a survivor
    /// cannot know which writes the lost nodes acknowledged without replicating them to it. <c>whole_until</c> is the
    /// time up to which the survivor certainly has all writes: the start of its last read that a quorum confirmed. The
    /// output also has two estimates of the loss, which are based on the last heartbeat that the survivor processed and
    /// the highest write rate that it observed.
    /// </summary>
    /// <param name="askedAt">A time before the survivors were asked for their status.</param>
    public CommandOutput Describe(DateTimeOffset askedAt) => CommandOutput.List(
        [
            "group", "does", "keys", "committed", "log_end", "whole_until", "lost_at_most", "whole_until_estimate",
            "lost_estimate",
        ],
        Steps.Select(step => (object?[])
        [
            step.Group, step.Does, step.Replica?.Keys, step.Replica?.CommitIndex, step.Replica?.LastIndex,
            step switch
            {
                { Node: 0, IsStuck: false } => "-",
                { Node: not 0, Replica.CompleteAgo: { } ago } =>
                    (askedAt - ago).ToString("u", CultureInfo.InvariantCulture),
                _ => Unknown,
            },
            .. step switch
            {
                { Node: 0, IsStuck: false } => (object[])[0, "-", 0],
                { Node: not 0, Replica: { WholeAgo: { } ago } replica } =>
                [
                    Unknown, (askedAt - ago).ToString("u", CultureInfo.InvariantCulture),
                    (long)Math.Ceiling(ago.TotalSeconds * replica.WritesPerSecondMax),
                ],
                _ => [Unknown, Unknown, Unknown],
            },
        ]));

    /// <param name="map">The cluster map of a surviving node.</param>
    /// <param name="lost">The nodes that are permanently lost.</param>
    /// <param name="survivors">The status of each surviving node.</param>
    /// <param name="abandoned">The keyspaces whose keys may be given up in groups that have no voter left.</param>
    /// <exception cref="CommandException">A group has lost all its voters, and stores a keyspace that the operator has
    /// not agreed to abandon.</exception>
    public static RecoveryPlan Of(KvClusterMap map, IReadOnlyCollection<ulong> lost,
        IReadOnlyCollection<KvNodeStatus> survivors, params IReadOnlyCollection<string> abandoned)
    {
        var steps = map.Groups.Select(group => StepOf(group, lost, survivors)
            ?? (group.Id == MetaGroup || KeyspacesOf(map, group.Id).Except(abandoned).Any() ? null
                : RestartOf(group, map, lost, survivors))).ToList();
        var gone = map.Groups.Where((_, i) => steps[i] is null).Select(group => group.Id).ToList();
        if (gone.Count == 0) return new RecoveryPlan([.. steps.OfType<Step>()]);
        var ranges = map.Ranges.Where(range => gone.Contains(range.Group)).Select(range => range.Id).Order().ToList();
        var hasReaders = map.Groups.Any(group => gone.Contains(group.Id)
            && group.Replicas.Any(replica => replica.IsReadReplica && !lost.Contains(replica.Node)));
        throw new CommandException(ExitCode.Error,
            $"no {(hasReaders ? "voting " : "")}replica is left of {Named("group", gone)}"
            + $"{(ranges.Count == 0 ? "" : $" ({Named("range", ranges)})")}: "
            + "that data can only be restored from a backup. " + (gone.Contains(MetaGroup) ? ""
                : "To give it up, repeat the command with --abandon "
                    + $"{string.Join(',', abandoned.Union(gone.SelectMany(group => KeyspacesOf(map, group))))}. ")
            + "Nothing has changed");

        static string Named(string kind, List<ulong> ids) =>
            $"{kind}{(ids.Count == 1 ? "" : "s")} {string.Join(", ", ids)}";
    }

    /// <summary>The keyspaces that have ranges in the group and are not being dropped.</summary>
    private static IEnumerable<string> KeyspacesOf(KvClusterMap map, ulong group) =>
        map.Ranges.Where(range => range.Group == group).Select(range => range.Keyspace)
            .Except(map.Keyspaces.Where(keyspace => keyspace.IsDropping).Select(keyspace => keyspace.Name));

    /// <summary>Plans the restart of a group that has no running voter.</summary>
    private static Step RestartOf(KvGroup group, KvClusterMap map, IReadOnlyCollection<ulong> lost,
        IReadOnlyCollection<KvNodeStatus> survivors)
    {
        var hasRanges = map.Ranges.Any(range => range.Group == group.Id);
        var members = group.Replicas.Concat(group.Wanted)
            .Where(replica => !replica.IsLost && !lost.Contains(replica.Node)).ToList();
        if (group.Replicas.Intersect(members).FirstOrDefault(each => each.Kind == KvReplicaKind.Voter) is { } voter)
            return Stuck($"has no quorum without node {voter.Node}, whose replica is damaged or gone", GiveUpNode);
        // An interrupted recovery or replica move may have left replicas behind. Only the newest of them can take over
        // the group.
        var newest = members.MaxBy(replica => replica.Id);
        var candidates = newest is not null ? [newest.Node]
            : map.Nodes.Where(node => node.State == KvNodeState.Active && !lost.Contains(node.Id))
                .Select(node => node.Id).ToList();
        var host = survivors.Where(status => candidates.Contains(status.NodeId) && status.Replicas.Count > 0)
            .MinBy(status => status.Replicas.Count);
        return host is null
            ? Stuck("has no replica left",
                "it starts again if you repeat this command when the survivors are not draining")
            : new Step(group.Id, host.NodeId, !hasRanges
                ? $"has no ranges and starts again on node {host.NodeId}; its leases and their keys are lost"
                : newest is { IsReadReplica: true } && group.Replicas.Contains(newest)
                    ? $"is abandoned and continues from the read replica on node {host.NodeId}"
                    : $"is abandoned and starts again empty on node {host.NodeId}; its keys and leases are lost", null);

        Step Stuck(string does, string remedy) => new(group.Id, 0, does, null) { Remedy = remedy };
    }

    /// <summary>Plans the action for a group. Returns null if none of its voters is running.</summary>
    private static Step? StepOf(KvGroup group, IReadOnlyCollection<ulong> lost,
        IReadOnlyCollection<KvNodeStatus> survivors)
    {
        var voters = group.Replicas.Where(replica => replica.Kind == KvReplicaKind.Voter).ToList();
        var left = survivors
            .SelectMany(status => status.Replicas, (status, replica) => (status.NodeId, Replica: replica))
            .Where(one => one.Replica.Group == group.Id && one.Replica.Role != "stopped"
                && voters.Exists(voter => voter.Id == one.Replica.Id))
            .OrderByDescending(one => one.Replica.LastTerm).ThenByDescending(one => one.Replica.LastIndex).ToList();
        if (left.Count == 0) return null;
        var (node, newest) = left[0];
        var staying = voters.Select(voter => voter.Node).Where(each => !lost.Contains(each)).ToList();
        var keepsQuorum = staying.Count > voters.Count / 2;
        if (left.Count <= (keepsQuorum ? voters.Count : staying.Count) / 2)
        {
            var dead = string.Join(" and ", staying.Except(left.Select(one => one.NodeId)));
            return new Step(group.Id, 0, $"has no quorum without node {dead}, whose replica is damaged or gone", newest)
            {
                Remedy = GiveUpNode, Source = node,
            };
        }
        return keepsQuorum ? new Step(group.Id, 0, "keeps its quorum", newest) { Source = node }
            : new Step(group.Id, node, $"goes on with node {node}", newest) { Source = node };
    }
}
