using KvStore.Node.Replicas;
using KvStore.Raft;

namespace KvStore.Node.Checkpoints;

/// <summary>
/// Spreads space reclamation over time while the node applies writes (docs/internals/decisions/record-store.md). The
/// voters of a group take turns, so that a quorum is always undisturbed, and a node rests after each step. The turns
/// derive from the wall clock, so they need no messages and never wait for another node. Clocks that differ only make
/// turns overlap. It runs on the background worker.
/// </summary>
internal sealed class SweepPace(NodeId self, Func<NodeView> view, Func<DateTimeOffset> wallClock)
{
    /// <summary>The interval at which a step that has to wait is considered again.</summary>
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan Turn = TimeSpan.FromSeconds(2);

    /// <summary>No step begins this late in a turn, because it would reach into the next one.</summary>
    private static readonly TimeSpan TurnEnd = TimeSpan.FromMilliseconds(400);

    /// <summary>A node that applies fewer than <see cref="BusyEntries"/> entries in this time is not paced.</summary>
    private static readonly TimeSpan IdleAfter = TimeSpan.FromMilliseconds(500);

    private const int BusyEntries = 10;

    private long _appliedEntries;
    private MonotonicTime _idleFrom, _restUntil;

    public void StepEnded(MonotonicTime began, MonotonicTime now) => _restUntil = now + (now - began) / 2;

    /// <summary>Whether this node's replica of the group may begin a step.</summary>
    public bool Permits(GroupId group, MonotonicTime now)
    {
        var applied = view().Replicas.Sum(replica => (long)replica.Applied.Value);
        if (Math.Abs(applied - _appliedEntries) >= BusyEntries)
            (_appliedEntries, _idleFrom) = (applied, now + IdleAfter);
        return now >= _idleFrom || (now >= _restUntil && HasTurn(group));
    }

    private bool HasTurn(GroupId group)
    {
        var voters = view().Map?.Find(group)?.Voters.Select(voter => voter.Node.Value).Order().ToList() ?? [];
        var rank = voters.IndexOf(self.Value);
        if (rank < 0 || voters.Count == 1) return true;
        var (turn, elapsed) = Math.DivRem(wallClock().UtcTicks, Turn.Ticks);
        return turn % voters.Count == rank && elapsed < (Turn - TurnEnd).Ticks;
    }
}
