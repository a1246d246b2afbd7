using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Regions;

/// <summary>
/// A cluster map without running nodes, in which every planned change completes at once. Every node has its own zone.
/// </summary>
internal sealed class PlacedMap
{
    private const int StepsMax = 500;

    /// <param name="regions">The regions of the nodes in order of id, separated by spaces.</param>
    /// <param name="groups">The number of data groups.</param>
    public PlacedMap(string regions, int groups = 4)
    {
        var founders = regions.Split(' ').Select((region, i) =>
            new InitialNode(new NodeId((ulong)i + 1), $"n{i}:1", $"n{i}:2", $"z{i + 1}") { Region = region });
        Map = ClusterMapCodec.TryBuild(
            InitialClusterMap.Build(new BootstrapSettings("token", [.. founders], groups, 3)))!
            .Next(ClusterVersions.Newest, replicasPerGroup: 3);
        Settle();
    }

    public ClusterMap Map { get; set; }

    /// <summary>The ids of the nodes that the planner should treat as permanently unresponsive.</summary>
    public HashSet<ulong> Dead { get; } = [];

    public string? Violation => PolicyViolations.Of(Map, Map.Find(KeyspaceId.Default)!, static _ => null);

    /// <summary>
    /// Returns the regions of the keyspace's replicas, such as "ap eu eu +us", where "+" marks a read replica. Fails
    /// the test unless all groups of the keyspace have the same layout.
    /// </summary>
    public string LayoutOf(KeyspaceId keyspace) => Assert.Single(
        Map.Ranges.Where(range => range.Keyspace == keyspace).Select(range => LayoutOf(range.Group)).Distinct());

    public string LayoutOf(GroupId group) => string.Join(' ', Map.Find(group)!.Replicas
        .Where(replica => replica.Kind == ReplicaKind.Voter || replica.IsReadReplica)
        .Select(replica => (replica.IsReadReplica, Map.Find(replica.Node)!.Region)).Order()
        .Select(each => (each.IsReadReplica ? "+" : "") + each.Region));

    public string? Place(PlacementPolicy policy, KeyspaceId? keyspace = null) => Request(
        new() { PlaceKeyspace = new() { Id = (keyspace ?? KeyspaceId.Default).Value, Placement = policy.ToRecord() } });

    public string? Drain(ulong node) =>
        Request(new() { SetNodeState = new() { NodeId = node, State = (uint)NodeState.Draining } });

    /// <summary>
    /// Applies a change and all the changes that follow from it. Returns the reason if the change is refused.
    /// </summary>
    public string? Request(ChangeClusterMap change)
    {
        if ((PolicyRules.Refusal(Map, change) ?? ClusterMapChanges.Apply(Map, change).Refusal?.Message)
            is { } refusal)
            return refusal;
        Apply(change);
        Settle();
        return null;
    }

    public void Settle()
    {
        var limit = TimeSpan.FromSeconds(1);
        var silence = new NodeLiveness(node => Dead.Contains(node.Value) ? limit : TimeSpan.Zero, limit, limit, limit);
        for (var step = 0; (MapChangePlanner.Of(Map, silence) ?? NextHandOff()) is { } change; step++)
        {
            Assert.True(step < StepsMax, $"the layout does not settle: {change}");
            Apply(change);
        }
    }

    private ChangeClusterMap? NextHandOff() => Map.HandOffs is [var running, ..]
        ? running.Phase == HandOffPhase.Copying
            ? new() { CommitHandOff = running.Id } : new() { EndHandOff = running.Id }
        : (from range in Map.Policies.Misplaced
           from target in Map.Groups
           where Map.Policies.Serves(target, Map.Find(range.Keyspace)!.Placement)
           select new ChangeClusterMap
           {
               BeginHandOff = new()
               {
                   Route = new() { RangeId = range.Id.Value, Epoch = range.Epoch }, TargetGroup = target.Id.Value,
               },
           }).FirstOrDefault();

    /// <summary>
    /// Applies a change, and fails the test if it has no effect, because such a change would block the meta group's
    /// leader.
    /// </summary>
    private void Apply(ChangeClusterMap change)
    {
        var result = ClusterMapChanges.Apply(Map, change);
        Assert.True(result.Map is not null, $"{change}: {result.Refusal}");
        Map = ClusterMapCodec.FromRecord(ClusterMapCodec.ToRecord(result.Map));
        if (Map.Groups.FirstOrDefault(group => group.Wanted.Count > 0) is not { } changing) return;
        var members = changing.Wanted.ToLookup(replica => replica.Kind, replica => replica.Id.Value);
        Apply(new()
        {
            CopyReplicas = new()
            {
                GroupId = changing.Id.Value, ConfigurationIndex = changing.ConfigurationIndex + 1,
                Voters = { members[ReplicaKind.Voter] }, Learners = { members[ReplicaKind.Learner] },
            },
        });
    }
}
