using KvStore.Raft;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Checks that a membership change never reduces the number of a group's live replicas. The leader must not remove a
/// responsive voter while it keeps an unresponsive voter. A new voter must already have every entry that was committed
/// more than <c>Notice</c> ago.
/// </summary>
internal sealed class LiveCopiesCheck : ReplicaCheck
{
    /// <summary>
    /// A voter counts as unresponsive after <c>Notice</c> without a response, and as responsive if it has responded
    /// within <c>Heard</c>. The margin is needed because a leader treats a node as live for a second after its last
    /// message, and does not notice its own pauses.
    /// </summary>
    private static readonly TimeSpan Notice = TimeSpan.FromSeconds(3), Heard = TimeSpan.FromMilliseconds(500);

    private readonly VirtualCluster _cluster;
    /// <summary>For each pair of follower and leader, when the follower's latest heartbeat response arrived.</summary>
    private readonly Dictionary<(ReplicaId, ReplicaId), MonotonicTime> _heard = [];
    private readonly Dictionary<GroupId, SortedDictionary<LogIndex, (Term Term, Configuration Configuration)>> _changes
        = [];
    private readonly Dictionary<ObservedReplica, Queue<(MonotonicTime At, LogIndex Commit)>> _commits = [];

    public LiveCopiesCheck(Findings findings, VirtualCluster cluster) : base("live copies", findings)
    {
        _cluster = cluster;
        cluster.Network.Arrived = frame =>
        {
            foreach (var message in frame.Messages)
                if ((MessageKind)message.Kind == MessageKind.HeartbeatResponse)
                    _heard[(new ReplicaId(message.From), new ReplicaId(message.To))] = cluster.Clock.Now;
        };
    }

    public override void Committed(ObservedReplica replica, LogIndex commit)
    {
        if (!replica.IsLeader) return;
        if (!_commits.TryGetValue(replica, out var commits)) _commits.Add(replica, commits = []);
        commits.Enqueue((_cluster.Clock.Now, commit));
    }

    public override void Logging(ObservedReplica replica, IReadOnlyList<Entry> entries)
    {
        foreach (var entry in entries)
        {
            if (entry.Kind != EntryKind.ConfigurationChange) continue;
            if (!_changes.TryGetValue(replica.Group.Id, out var changes)) _changes[replica.Group.Id] = changes = [];
            var next = Configuration.Decode(entry.Payload.Span);
            if (replica.IsLeader && entry.Term == replica.Term && VotersBefore(replica, entry, next) is { } before)
                Judge(replica, before, next);
            changes[entry.Index] = (entry.Term, next);
        }
    }

    /// <summary>
    /// Returns the voters before a membership change. Returns null if they are unknown, or if the change is the exit
    /// from a joint configuration.
    /// </summary>
    private IReadOnlyList<ReplicaId>? VotersBefore(ObservedReplica leader, Entry entry, Configuration next)
    {
        if (next.IsJoint) return [.. next.Outgoing];
        foreach (var (index, (term, configuration)) in _changes[leader.Group.Id].Reverse())
            if (index < entry.Index && (leader.TermAt(index) == term || (index <= leader.Group.Committed
                && leader.Group.CommittedTermAt(index) == term)))
                return configuration.IsJoint ? null : [.. configuration.Voters];
        return null;
    }

    private void Judge(ObservedReplica leader, IReadOnlyList<ReplicaId> before, Configuration next)
    {
        var now = _cluster.Clock.Now;
        if (now - _cluster.MachineOf(leader.Node).StoodStill < Notice) return;
        var silent = before.FirstOrDefault(voter => next.Voters.Contains(voter) && SilenceOf(voter) > Notice);
        var live = before.FirstOrDefault(voter => !next.Voters.Contains(voter) && SilenceOf(voter) < Heard);
        if (silent != ReplicaId.None && live != ReplicaId.None)
            Report($"{leader} takes out replica {live}, which answers, while replica {silent} is silent and stays");
        if (!_commits.TryGetValue(leader, out var commits)) return;
        var held = LogIndex.None;
        while (commits.TryPeek(out var old) && now - old.At > Notice) held = commits.Dequeue().Commit;
        foreach (var voter in next.Voters.Where(voter => !before.Contains(voter)))
            if (leader.Group.Replicas.GetValueOrDefault(voter)?.Last is var last && !(last >= held))
                Report($"{leader} makes replica {voter} a voter, whose log ends at {last}, though {held} was committed "
                    + $"{Notice.TotalSeconds} s before");

        TimeSpan SilenceOf(ReplicaId voter) => voter == leader.Id ? TimeSpan.Zero
            : now - _heard.GetValueOrDefault((voter, leader.Id));
    }
}
