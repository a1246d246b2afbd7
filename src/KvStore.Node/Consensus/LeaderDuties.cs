using KvStore.Node.Membership;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Consensus;

/// <summary>
/// What the leader of a group proposes by itself: the first cluster map (meta group), the ranges that the map gives to
/// its group, and compaction of history. All of it is safe to propose twice: apply decides.
/// </summary>
internal sealed class LeaderDuties(GroupReplica replica, DriverServices services, KnownVersions versions)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    /// <summary>How long a proposal that has not shown its effect is waited for before it is made again.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    private readonly HistoryCompaction _history = new(services.Options);
    private readonly SortedDictionary<RangeId, MonotonicTime> _creating = [];
    private MonotonicTime _next;
    private MonotonicTime _mapPatience;
    /// <summary>Until then the first map waits for all founders to say which cluster version they know.</summary>
    private MonotonicTime? _foundersPatience;

    public void Run(RaftNode raft, ProposalQueue proposals, MonotonicTime now)
    {
        if (now < _next || raft.Role != RaftRole.Leader || replica.Machine is not { } machine) return;
        _next = now + Interval;
        if (replica.Group == GroupId.Meta && machine.Map is null && services.Options.Founders.Count > 0
            && now >= _mapPatience)
            Found(proposals, now);
        if (services.Map() is { } map) CreateRanges(map, machine.Owned, proposals, now);
        foreach (var owned in machine.Owned.All)
            if (_history.Next(owned, now) is { } compaction)
                Propose(proposals, new GroupCommand { CompactRange = compaction }, now);
    }

    /// <summary>
    /// A new cluster has the newest version that its founders know. One that is silent has said its own with
    /// its greeting; where a restart has taken that knowledge, it may be of an earlier release.
    /// </summary>
    private void Found(ProposalQueue proposals, MonotonicTime now)
    {
        var founding = services.Options.Founding;
        var version = versions.CommonTo(founding.Founders.Select(founder => founder.Id));
        _foundersPatience ??= now + services.Options.ElectionTimeoutMax;
        if (version is null && now < _foundersPatience) return;
        _mapPatience = now + Patience;
        var first = FirstMap.Build(founding);
        first.ClusterVersion = version ?? services.FoundersVersion() ?? ClusterVersions.First;
        Propose(proposals, new GroupCommand { InitializeCluster = first }, now);
    }

    private void CreateRanges(ClusterMap map, OwnedRanges owned, ProposalQueue proposals, MonotonicTime now)
    {
        foreach (var range in map.Ranges)
        {
            if (range.Group != replica.Group || range.Epoch != FirstEpoch) continue;
            if (owned.Find(range.Id) is not null)
            {
                _creating.Remove(range.Id);
                continue;
            }
            if (_creating.TryGetValue(range.Id, out var until) && now < until) continue;
            _creating[range.Id] = now + Patience;
            Propose(proposals,
                new GroupCommand { CreateRange = new CreateRange { Range = RangeRecords.ToRecord(range) } }, now);
        }
    }

    /// <summary>
    /// A range is created once, where the first map puts it; later epochs come from moves and splits.
    /// </summary>
    private const ulong FirstEpoch = 1;

    /// <summary>Nobody waits for the outcome: what has not happened is proposed again.</summary>
    private static void Propose(ProposalQueue proposals, GroupCommand command, MonotonicTime now) =>
        proposals.Add(new GroupProposal(command, now + Patience, static (_, _, _) => { }));
}
