namespace KvStore.Raft;

/// <summary>The Raft settings of one replica. Sizes are in bytes, and durations are real time, not ticks.</summary>
public sealed record RaftOptions
{
    public required GroupId Group { get; init; }
    public required ReplicaId Self { get; init; }
    /// <summary>Seed of this replica's own random source (election timeouts).</summary>
    public required ulong Seed { get; init; }
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);
    /// <summary>
    /// Whether the leader delays a new commit index until the next tick, so that it can be piggybacked on new entries.
    /// Heartbeats always carry the commit index, including the heartbeats that a follower read triggers.
    /// </summary>
    public bool CommitWaitsForTick { get; init; }
    /// <summary>
    /// Whether a leader commits an entry only when it is durable in its own log too. The leader cannot apply or
    /// acknowledge the entry earlier anyway. But a linearizable read must wait for every committed entry, because a
    /// follower may have served it, so an earlier commit makes reads wait for the leader's disk.
    /// </summary>
    public bool CommitWaitsForOwnWrite { get; init; }

    /// <summary>Election timeouts are drawn uniformly from [min, max).</summary>
    public TimeSpan ElectionTimeoutMin { get; init; } = TimeSpan.FromMilliseconds(500);
    public TimeSpan ElectionTimeoutMax { get; init; } = TimeSpan.FromMilliseconds(1000);
    /// <summary>
    /// The maximum fraction by which one node's clock may run faster than another's. The leader lease is shortened by
    /// this fraction.
    /// </summary>
    public double ClockDriftMax { get; init; } = 0.05;
    public int AppendMessageBytesMax { get; init; } = 1 << 20;
    /// <summary>The maximum size of the entries that were sent to a follower and are not yet acknowledged.</summary>
    public long InFlightBytesMax { get; init; } = 16 << 20;
    public int InFlightMessagesMax { get; init; } = 256;
    /// <summary>
    /// The limit on uncommitted bytes, above which proposals are rejected. A proposal of any size is accepted if there
    /// are no uncommitted entries.
    /// </summary>
    public long UncommittedBytesMax { get; init; } = 64 << 20;
    /// <summary>The maximum size of the committed entries in one <see cref="Ready"/>.</summary>
    public int CommittedBytesPerReadyMax { get; init; } = 8 << 20;
    /// <summary>
    /// The size limit for persisted, applied entries that stay in memory until all followers have them. Older entries
    /// are read from <see cref="ILogSource"/>. With a larger cache, entries would survive into older GC generations.
    /// </summary>
    public long CachedBytesMax { get; init; } = 8 << 20;
    /// <summary>
    /// The size limit for unapplied entries in memory. Above it, durable committed entries are evicted and later read
    /// back from <see cref="ILogSource"/> to be applied.
    /// </summary>
    public long UnappliedBytesMax { get; init; } = 64 << 20;
    /// <summary>
    /// The limit on the bytes that the host has been given to apply and has not yet reported through
    /// <see cref="RaftNode.Applied"/>. At the limit, the host receives no further committed entries.
    /// </summary>
    public long ApplyingBytesMax { get; init; } = 32 << 20;
    /// <summary>
    /// The maximum number of reads that wait for a read index. Further reads fail (see <see cref="ReadState.Failed"/>).
    /// </summary>
    public int PendingReadsMax { get; init; } = 1 << 16;
    /// <summary>
    /// The time that a write may wait for <see cref="RaftNode.Persisted"/> before the disk counts as stalled. A replica
    /// with a stalled disk gives up leadership and does not start elections.
    /// </summary>
    public TimeSpan DiskStallMax { get; init; } = TimeSpan.FromMilliseconds(1500);

    /// <exception cref="ArgumentException">A setting is out of range or contradicts another one.</exception>
    public void Validate()
    {
        Require(Self != ReplicaId.None, "Self must not be 0");
        Require(HeartbeatInterval > TimeSpan.Zero, $"HeartbeatInterval {HeartbeatInterval} is not positive");
        Require(ElectionTimeoutMin > HeartbeatInterval,
            $"ElectionTimeoutMin {ElectionTimeoutMin} is not greater than HeartbeatInterval {HeartbeatInterval}");
        Require(ElectionTimeoutMax >= ElectionTimeoutMin,
            $"ElectionTimeoutMax {ElectionTimeoutMax} is less than ElectionTimeoutMin {ElectionTimeoutMin}");
        Require(ClockDriftMax is >= 0 and < 1, $"ClockDriftMax {ClockDriftMax} is not in [0, 1)");
        Require(AppendMessageBytesMax > 0, $"AppendMessageBytesMax {AppendMessageBytesMax} is not positive");
        Require(InFlightBytesMax > 0, $"InFlightBytesMax {InFlightBytesMax} is not positive");
        Require(InFlightMessagesMax > 0, $"InFlightMessagesMax {InFlightMessagesMax} is not positive");
        Require(CommittedBytesPerReadyMax > 0,
            $"CommittedBytesPerReadyMax {CommittedBytesPerReadyMax} is not positive");
        Require(DiskStallMax > TimeSpan.Zero, $"DiskStallMax {DiskStallMax} is not positive");
        static void Require(bool condition, string otherwise)
        {
            if (!condition) throw new ArgumentException($"Raft option: {otherwise}.");
        }
    }
}
