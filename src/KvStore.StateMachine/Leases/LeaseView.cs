using KvStore.Raft;

namespace KvStore.StateMachine.Leases;

/// <summary>A snapshot of a group's record of a lease.</summary>
/// <param name="Id">The id of the lease.</param>
/// <param name="TimeToLive">The granted TTL, or zero if another group owns the lease.</param>
/// <param name="Remaining">The time until the deadline. It is zero if the deadline has passed, or if another group owns
/// the lease.</param>
/// <param name="HasEnded">Whether the lease has ended, and is only waiting for its keys to be deleted.</param>
/// <param name="Users">The other groups that may have keys attached to the lease, in order of id.</param>
/// <param name="Keys">The attached keys in this group, in key order.</param>
public sealed record LeaseView(LeaseId Id, TimeSpan TimeToLive, TimeSpan Remaining, bool HasEnded,
    IReadOnlyList<GroupId> Users, IReadOnlyList<LeaseKey> Keys)
{
    /// <summary>The id of the user who granted the lease, or 0 for none.</summary>
    public uint Granter { get; init; }

    /// <summary>
    /// Whether the lease has no time left, while a put with it may still be accepted. Clients must not learn that yet.
    /// </summary>
    public bool IsAboutToEnd { get; init; }

    /// <inheritdoc cref="Lease.Keyspace"/>
    public KeyspaceId Keyspace { get; init; }

    /// <summary>
    /// Whether all of the lease's keys in this group lie in the intervals that the caller passed. False if the caller
    /// passed no list of intervals.
    /// </summary>
    public bool IsCovered { get; init; }
}

/// <summary>A key that is deleted when its lease ends.</summary>
public readonly record struct LeaseKey(KeyspaceId Keyspace, ReadOnlyMemory<byte> Key);
