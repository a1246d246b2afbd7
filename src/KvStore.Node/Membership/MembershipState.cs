namespace KvStore.Node.Membership;

/// <summary>The relationship between a node and its cluster.</summary>
public enum MembershipState
{
    /// <summary>An initial member with an empty data directory waits for the other initial members to answer.</summary>
    Bootstrapping,

    /// <summary>The node has the id of a lost node and waits for <c>kvctl node replace</c>.</summary>
    AwaitingReplacement,

    /// <summary>The cluster has accepted the node, which waits for its replica of the meta group.</summary>
    Joining,

    /// <summary>The node has a replica of the meta group.</summary>
    Member,

    /// <summary>The node's replica of the meta group was removed, so its cluster map is outdated.</summary>
    Removed,
}
