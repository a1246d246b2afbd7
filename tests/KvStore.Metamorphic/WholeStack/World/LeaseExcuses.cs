using KvStore.Client;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// Decides which fault justifies the loss of a lease that its client was renewing. A node that is killed, frozen or
/// cut off justifies it only if the election and one attempt at each silent node use up the time for a renewal.
/// </summary>
internal sealed class LeaseExcuses(StackWorld world, Site site)
{
    /// <summary>The part of its TTL that a lease is still safe for when its renewal is due.</summary>
    private const double RenewalShare = 0.95 - (1.0 / 3);

    /// <summary>The attempts that a frozen leader may cost according to docs/guide/leases.md.</summary>
    private const int PromisedAttempts = 3;

    /// <summary>The faults that only take replicas away. Any other fault can delay a renewal without a bound.</summary>
    private static readonly string[] NodeLosses =
        ["kill", "pause", "isolate", "partition", QuorumLoss.FaultName, LockLeaderIsolation.FaultName];

    private static readonly TimeSpan AttemptTimeout = new KvClientOptions().AttemptTimeout;

    /// <summary>Allows for the client's backoff, and for the time until a node resends a forwarded renewal.</summary>
    private static readonly TimeSpan RetryTime = TimeSpan.FromMilliseconds(750);

    private static readonly TimeSpan BackoffMax = new KvClientOptions().BackoffMax;

    /// <summary>A node pings once per second, and evaluates the answers at its next ping.</summary>
    private static readonly TimeSpan RecoveryNewsDelay = TimeSpan.FromSeconds(2);

    private readonly List<Impairment> _impairments = [];
    private TimeSpan _updatedAt;

    public void Update()
    {
        var silentNodes = site.Cluster.Nodes.Count(node => node.IsUp && !Serves(node));
        var lacksLeader = HasLostRelay() || (site.Core.NewestMap()?.Groups
            .Any(group => group.Id != GroupId.Meta && !CanCommit(group)) ?? true);

        if (site.Fault is not null || lacksLeader || silentNodes > 0)
        {
            var leaderless = lacksLeader ? world.Now - _updatedAt : TimeSpan.Zero;
            var frozenNodes = site.Cluster.Up.Count(node => node.IsFrozen);
            _impairments.Add(new(world.Now, site.Fault, leaderless, silentNodes, frozenNodes));
        }

        _updatedAt = world.Now;
    }

    /// <summary>Whether all nodes have known since this time that there is no fault, and no missing leader.</summary>
    public bool WasHealthySince(TimeSpan time) =>
        _impairments is not [.., var last] || last.At + RecoveryNewsDelay < time;

    /// <summary>Returns the fault that justifies a loss between <paramref name="since"/> and now, or null.</summary>
    public string? Find(TimeSpan since, TimeSpan timeToLive)
    {
        var renewalTime = timeToLive * RenewalShare;
        var recent = _impairments.FindAll(each => each.At >= since - renewalTime);
        if (recent is []) return null;
        if (recent.Find(each => each.Fault is not null && !NodeLosses.Contains(each.Fault)) is { } unbounded)
            return unbounded.Fault;

        var fault = recent.FindLast(each => each.Fault is not null)?.Fault ?? "the operator's procedure";
        var tolerated = renewalTime - RetryTime;
        var leaderless = TimeSpan.FromTicks(recent.Sum(each => each.Leaderless.Ticks));
        if (leaderless > tolerated) return $"{fault}, which left a group leaderless for {leaderless.TotalSeconds:F1} s";

        var silentNodes = recent.Max(each => each.SilentNodes);
        if (silentNodes * AttemptTimeout > tolerated) return $"{fault}, which silenced {silentNodes} nodes";

        // An attempt that a follower forwards can time out during the election, and the next one can then go to the
        // frozen leader. An isolated leader refuses at once, so it costs no such attempt.
        var frozenNodes = recent.Max(each => each.FrozenNodes);
        var lostAttempts = (int)((leaderless + RetryTime) / AttemptTimeout) + frozenNodes;

        // A node without a replica does not see the election, so it can forward a further attempt to the frozen leader.
        if (leaderless > TimeSpan.Zero && HasNodeWithoutReplica())
            lostAttempts = Math.Max(lostAttempts, PromisedAttempts);

        return frozenNodes > 0 && lostAttempts * AttemptTimeout > renewalTime - BackoffMax
            ? $"{fault}, which cost {lostAttempts} attempts" : null;
    }

    private bool HasNodeWithoutReplica() =>
        site.Core.NewestMap()?.Groups.Any(group => group.Replicas.Count < site.Cluster.Nodes.Count) == true;

    /// <summary>A leader that has lost its quorum stays in office for a time, but renews nothing.</summary>
    private bool CanCommit(GroupDescriptor group)
    {
        var running = group.Voters.Count(voter => site.Cluster.Nodes.Any(node => node.Id == voter.Node && node.MayRun));

        return Serves(site.Cluster.LeaderOf(group.Id)) && 2 * running > group.Voters.Count()
            && site.Progress.Silenced != group.Id && !site.Progress.LacksQuorum(group.Id);
    }

    /// <summary>Two nodes that still use a relay after an earlier fault lose each other if that relay fails.</summary>
    private bool HasLostRelay()
    {
        var running = site.Cluster.Nodes.Where(node => node.MayRun).ToList();
        var relays = running.SelectMany(node => running.Select(peer => node.Node.Links.RelayOf(peer.Id)));

        return relays.Any(relay => relay != NodeId.None && !running.Exists(node => node.Id == relay));
    }

    private bool Serves(VirtualNode? node) => node is { MayRun: true }
        && 2 * site.Cluster.Nodes.Count(other => site.AreConnected(node, other)) > site.Cluster.Nodes.Count;

    private sealed record Impairment(TimeSpan At, string? Fault, TimeSpan Leaderless, int SilentNodes, int FrozenNodes);
}
