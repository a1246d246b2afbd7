using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Keyspaces;

/// <summary>Compares the indexes that a group maintains with those of the cluster map.</summary>
internal static class IndexCopies
{
    /// <summary>
    /// Returns the indexes that the group must adopt, for each keyspace in which it has others. The sets are compared,
    /// and not their epochs, because a recovery from quorum loss may have removed an index from the map.
    /// </summary>
    public static IEnumerable<MaintainedIndexes> Outdated(ClusterMap map, GroupId group, GroupStateMachine machine)
    {
        if (map.Indexes.Count == 0 && machine.Indexes.IsEmpty) yield break;
        var keyspaces = machine.Owned.All.Select(range => range.Descriptor.Keyspace)
            .Union(machine.Indexes.All.Select(known => new KeyspaceId(known.KeyspaceId)));
        foreach (var keyspace in keyspaces)
        {
            var wanted = IndexTable.CopyOf(map, keyspace);
            if (machine.Indexes.Find(keyspace)?.Epoch >= map.Revision
                || wanted.Indexes.SequenceEqual(machine.Indexes.Find(keyspace)?.Indexes ?? []))
                continue;

            // Wait until the group has created its ranges of a new index, so that no write has to wait for them.
            if (Maintained(map, keyspace).Any(index => index.State != IndexState.Dropping
                && map.Ranges.Any(range => range.Keyspace == index.Id && range.Group == group
                    && range.Epoch == KeyspaceChanges.FirstEpoch && machine.Owned.Find(range.Id) is null)))
                continue;
            yield return wanted;
        }
    }

    private static IEnumerable<IndexDescriptor> Maintained(ClusterMap map, KeyspaceId keyspace) =>
        map.Indexes.Where(index => index.Definition.KeyspaceId == keyspace.Value && index.IsMaintained);
}
