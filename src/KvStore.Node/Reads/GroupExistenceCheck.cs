using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Reads;

/// <summary>
/// Determines whether a group exists, even if this node's cluster map is outdated. A lease id contains the id of its
/// group, so without this check the node could report a lease of a newly added group as expired.
/// </summary>
internal sealed class GroupExistenceCheck(ReplicaRegistry replicas, ReadPath reads)
{
    /// <summary>Reads the current map through the meta group if the local map cannot answer.</summary>
    /// <exception cref="NodeException">The current map cannot be read, so the answer is unknown.</exception>
    public async ValueTask<bool> ExistsAsync(GroupId group, CancellationToken cancellationToken)
    {
        var map = replicas.View.Map;
        if (map?.Find(group) is not null) return true;
        if (map is not null && !GroupChanges.MayBeAddedLater(map, group)) return false;
        try
        {
            return await reads.InspectAsync(GroupId.Meta, ReadConsistency.Follower,
                (machine, _) => machine.Map?.Find(group) is not null, cancellationToken);
        }
        catch (NodeException e)
        {
            throw new NodeException(NodeErrorCode.Unavailable,
                $"this node does not know group {group}, and cannot read the current cluster map ({e.Error.Message}); "
                + "try again");
        }
    }
}
