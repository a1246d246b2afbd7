using KvStore.Node;
using KvStore.Raft;
using KvStore.StateMachine.Expiry;
using KvStore.Storage.Engine;

namespace KvStore.Server.Requests;

/// <summary>
/// Converts the stored deadlines of one group's keys into the remaining TTLs that clients see. The clock is read only
/// for keys that have a TTL.
/// </summary>
internal readonly struct TtlClock(KvNode node, GroupId group)
{
    /// <inheritdoc cref="KeyTtl.RemainingMilliseconds"/>
    /// <exception cref="NodeException">The replica was removed after the key was read.</exception>
    public ulong RemainingMilliseconds(in KeyValue value) =>
        value.Deadline == 0 ? 0 : KeyTtl.RemainingMilliseconds(value.Deadline, Now());

    /// <inheritdoc cref="KeyTtl.OverdueMilliseconds"/>
    /// <exception cref="NodeException">The replica was removed after the key was read.</exception>
    public ulong OverdueMilliseconds(in KeyValue value) =>
        value.Deadline == 0 ? 0 : KeyTtl.OverdueMilliseconds(value.Deadline, Now());

    private ulong Now() => node.KeyTimeOf(group) ?? throw new NodeException(NodeErrorCode.Unavailable,
        $"this node no longer has a replica of group {group}");
}
