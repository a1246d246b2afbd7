using KvStore.Raft;

namespace KvStore.StateMachine.Reconciliation;

/// <summary>The reconciliation work that remains for a group's leader. Immutable, and published by apply.</summary>
internal sealed record PendingReconciliation
{
    public static readonly PendingReconciliation Empty = new();

    /// <summary>Identifies this group's newest recovery; 0 if it has never been recovered.</summary>
    public ulong RecoveryId { get; init; }

    /// <summary>Groups that have not yet confirmed that they know of this group's recovery.</summary>
    public IReadOnlyList<GroupId> AwaitedGroups { get; init; } = [];

    /// <summary>The next batch of leases to verify with each owner.</summary>
    public IReadOnlyList<UnverifiedLeases> Unverified { get; init; } = [];

    /// <summary>The log index at which the current verification began.</summary>
    public ulong Round { get; init; }

    /// <summary>The group refuses reads and writes, because it may still hold keys of expired leases.</summary>
    public bool BlocksRequests { get; init; }

    /// <summary>The number of recoveries in the cluster map for which this group has rechecked its state.</summary>
    public uint Recoveries { get; init; }

    /// <summary>Describes the remaining work for operators; null if there is none.</summary>
    public string? Describe() =>
        AwaitedGroups.Count > 0 ? $"grants no locks until these groups answer: {string.Join(", ", AwaitedGroups)}"
        : Unverified.Count > 0
            ? $"is verifying leases of these groups: {string.Join(", ", Unverified.Select(batch => batch.Owner))}"
        : BlocksRequests ? "is deleting the keys of expired leases" : null;
}

/// <summary>Leases to verify with their owner, and those of them that are closing in this group.</summary>
internal sealed record UnverifiedLeases(GroupId Owner, ulong[] Leases, ulong[] Closing);
