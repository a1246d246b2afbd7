using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Indexes;

/// <summary>An index in one revision of the cluster map. Its messages must not be modified.</summary>
/// <param name="keyspace">The hidden keyspace with the entries.</param>
/// <param name="recoveries">The number of the cluster's recoveries from quorum loss.</param>
internal sealed class IndexDescriptor(KeyspaceDescriptor keyspace, int recoveries)
{
    public KeyspaceId Id => keyspace.Id;

    public IndexDefinition Definition => keyspace.Index!.Definition;

    public IndexProgress Progress => keyspace.Index!.Progress;

    public IndexSchema Schema => field ??= new IndexSchema(Id, Definition);

    /// <summary>
    /// Whether a recovery from quorum loss may have lost entries or records since the index was created. Only a new
    /// index that replaces this one can become ready.
    /// </summary>
    public bool NeedsRebuild => keyspace.Drop is null && IsMaintained && keyspace.Index!.Recoveries < recoveries;

    /// <summary>
    /// Whether writes update the entries. That includes an index that is being dropped, because a node with an older
    /// map may still query it.
    /// </summary>
    public bool IsMaintained => Progress.Phase != IndexPhase.Failed;

    public IndexState State => keyspace.Drop is not null ? IndexState.Dropping
        : !IsMaintained ? IndexState.Failed
        : Progress.Phase == IndexPhase.Ready && !NeedsRebuild ? IndexState.Ready : IndexState.Building;

    /// <summary>
    /// Whether a write must not add an entry. Applications rely on a unique index that a standby has inherited, but it
    /// cannot detect a duplicate before it is built.
    /// </summary>
    public bool RefusesNewValues => keyspace.Index!.IsInherited && Definition.Unique && State == IndexState.Building;

    /// <summary>Whether the group has already removed its entries, so that no query can read them any more.</summary>
    public bool IsDroppedIn(GroupId group) => keyspace.Drop?.DoneGroups.Contains(group.Value) == true;
}
