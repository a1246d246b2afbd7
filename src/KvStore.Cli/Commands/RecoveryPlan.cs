using System.Globalization;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>Which node goes on in each group that has lost its quorum. A pure function of what the nodes say.</summary>
internal sealed record RecoveryPlan(IReadOnlyList<RecoveryPlan.Step> Steps)
{
    private const string Unknown = "unknown";

    /// <summary>What becomes of a group.</summary>
    /// <param name="Group">The group's id.</param>
    /// <param name="Node">Who takes it over; 0: nobody.</param>
    /// <param name="Does">In words.</param>
    /// <param name="Replica">What that node has of it; null: nothing.</param>
    internal sealed record Step(ulong Group, ulong Node, string Does, KvReplicaStatus? Replica)
    {
        /// <summary>It stays without a quorum, since survivors that it counts on have no replica that runs.</summary>
        public bool IsStuck { get; init; }
    }

    /// <summary>The groups that change.</summary>
    public IEnumerable<Step> TakeOvers => Steps.Where(step => step.Node != 0);

    /// <summary>Which groups this plan cannot help, and what would; null: there is none.</summary>
    public string? Obstacle => !Steps.Any(step => step.IsStuck) ? null
        : string.Join("; ", Steps.Where(step => step.IsStuck).Select(step => $"group {step.Group} {step.Does}"))
            + ": once that node's other groups have replicas elsewhere, stop it and add it to --lost";

    /// <summary>
    /// No survivor knows what the lost nodes acknowledged without it, so the number of lost writes has no bound.
    /// <c>whole_until</c> is a bound: the start of the last read that a quorum confirmed to the survivor.
    /// The two estimates come from the last heartbeat that the survivor processed and the highest write rate it saw.
    /// </summary>
    /// <param name="askedAt">A time before the survivors were asked for their status.</param>
    public CommandResult Describe(DateTimeOffset askedAt) => CommandResult.List(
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

    /// <param name="map">As a survivor knows it.</param>
    /// <param name="lost">The nodes that never come back.</param>
    /// <param name="survivors">What each other node says about itself.</param>
    /// <exception cref="CommandException">A group has no replica left.</exception>
    public static RecoveryPlan Of(KvClusterMap map, IReadOnlyCollection<ulong> lost,
        IReadOnlyCollection<KvNodeStatus> survivors)
    {
        var steps = map.Groups.Select(group => StepOf(group, lost, survivors)).ToList();
        var gone = steps.Where(step => step is { Node: 0, Replica: null }).Select(step => step.Group).ToList();
        return gone.Count == 0 ? new RecoveryPlan(steps)
            : throw new CommandException(ExitCode.Error,
                $"no replica is left of {(gone.Count == 1 ? "group" : "groups")} "
                + $"{string.Join(", ", gone.Select(id => id.ToString(CultureInfo.InvariantCulture)))}: that data can "
                + "only be restored from a backup. Nothing has changed");
    }

    private static Step StepOf(KvGroup group, IReadOnlyCollection<ulong> lost,
        IReadOnlyCollection<KvNodeStatus> survivors)
    {
        var voters = group.Replicas.Where(replica => replica.Kind == KvReplicaKind.Voter).ToList();
        var left = survivors
            .SelectMany(status => status.Replicas, (status, replica) => (status.NodeId, Replica: replica))
            .Where(one => one.Replica.Group == group.Id && one.Replica.Role != "stopped"
                && voters.Exists(voter => voter.Id == one.Replica.Id))
            .OrderByDescending(one => one.Replica.LastTerm).ThenByDescending(one => one.Replica.LastIndex).ToList();
        if (left.Count == 0) return new Step(group.Id, 0, "is lost", null);
        var (node, newest) = left[0];
        var staying = voters.Select(voter => voter.Node).Where(each => !lost.Contains(each)).ToList();
        var keepsQuorum = staying.Count > voters.Count / 2;
        if (left.Count <= (keepsQuorum ? voters.Count : staying.Count) / 2)
        {
            var dead = string.Join(" and ", staying.Except(left.Select(one => one.NodeId)));
            return new Step(group.Id, 0, $"has no quorum without node {dead}, whose replica is damaged or gone", newest)
            {
                IsStuck = true,
            };
        }
        return keepsQuorum ? new Step(group.Id, 0, "keeps its quorum", newest)
            : new Step(group.Id, node, string.Create(CultureInfo.InvariantCulture, $"goes on with node {node}"), newest);
    }
}
