using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.StateMachine;

namespace KvStore.Server.Leases;

/// <summary>
/// The etcd keyspace to which the leases of a call belong. Its group owns these leases regardless of their ids.
/// </summary>
internal sealed record LeaseKeyspace(KeyspaceId Id, string Name, GroupId Group)
{
    /// <summary>Returns null for an empty name, which selects the ordinary leases.</summary>
    /// <exception cref="NodeException">The keyspace does not exist or cannot have leases.</exception>
    public static LeaseKeyspace? Find(RangeResolver ranges, string name)
    {
        if (name.Length == 0) return null;
        var range = ranges.Resolve(name, default, null);
        return range.IsEtcd ? new LeaseKeyspace(range.Keyspace, name, range.Group)
            : throw NodeException.Invalid(
                $"keyspace: '{name}' is not an etcd keyspace, so no leases belong to it; use an ordinary lease");
    }
}
