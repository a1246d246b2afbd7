using KvStore.Raft;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Checks the invariants of a cluster map: ids are unique, replicas are on known nodes, ranges are in known groups, and
/// the ranges cover each keyspace without gaps or overlaps.
/// </summary>
internal static class ClusterMapRules
{
    /// <summary>Returns the first violation as a refusal, or null if the map is valid.</summary>
    public static Refusal? FirstProblem(ReadOnlySpan<byte> clusterId, IReadOnlyList<NodeDescriptor> nodes,
        IReadOnlyList<GroupDescriptor> groups,
        IReadOnlyList<RangeDescriptor> ranges, IReadOnlyList<KeyspaceDescriptor> keyspaces)
    {
        if (clusterId.Length != Placement.ClusterId.Bytes)
            return new(RefusalCode.InvalidClusterId, clusterId.Length, Placement.ClusterId.Bytes);
        return Nodes(nodes) ?? Groups(groups, nodes) ?? Keyspaces(keyspaces) ?? Ranges(ranges, groups, keyspaces);
    }

    private static Refusal? Nodes(IReadOnlyList<NodeDescriptor> nodes)
    {
        if (nodes.Count == 0) return new(RefusalCode.MapWithoutNodes);
        if (nodes.Any(n => n.Id == NodeId.None)) return new(RefusalCode.NodeIdIsZero);
        return Repeated(nodes.Select(n => n.Id)) is { } id ? new(RefusalCode.DuplicateNode, id) : null;
    }

    private static Refusal? Groups(IReadOnlyList<GroupDescriptor> groups, IReadOnlyList<NodeDescriptor> nodes)
    {
        if (Repeated(groups.Select(g => g.Id)) is { } id) return new(RefusalCode.DuplicateGroup, id);
        if (groups.All(g => g.Id != GroupId.Meta)) return new(RefusalCode.MetaGroupMissing);
        var replicas = groups.SelectMany(g => g.Replicas).ToList();
        if (replicas.Any(r => r.Id == ReplicaId.None)) return new(RefusalCode.ReplicaIdIsZero);
        if (Repeated(replicas.Select(r => r.Id)) is { } replica) return new(RefusalCode.DuplicateReplica, replica);
        foreach (var group in groups)
        {
            if (group.Replicas.All(r => r.Kind != ReplicaKind.Voter))
                return new(RefusalCode.GroupWithoutVoter, group.Id);
            if (Repeated(group.Replicas.Select(r => r.Node)) is { } node)
                return new(RefusalCode.ReplicasShareNode, group.Id, node);
            if (group.Replicas.FirstOrDefault(r => nodes.All(n => n.Id != r.Node)) is { } lost)
                return new(RefusalCode.ReplicaOnUnknownNode, group.Id, lost.Node);
        }
        return null;
    }

    private static Refusal? Keyspaces(IReadOnlyList<KeyspaceDescriptor> keyspaces)
    {
        if (Repeated(keyspaces.Select(k => k.Id)) is { } id) return new(RefusalCode.DuplicateKeyspace, id);
        return keyspaces.GroupBy(k => k.Name, StringComparer.Ordinal).Any(g => g.Count() > 1)
            ? new(RefusalCode.DuplicateKeyspaceName) : null;
    }

    private static Refusal? Ranges(IReadOnlyList<RangeDescriptor> ranges, IReadOnlyList<GroupDescriptor> groups,
        IReadOnlyList<KeyspaceDescriptor> keyspaces)
    {
        if (Repeated(ranges.Select(r => r.Id)) is { } id) return new(RefusalCode.DuplicateRange, id);
        if (ranges.FirstOrDefault(r => r.Epoch == 0) is { } old) return new(RefusalCode.EpochIsZero, old.Id);
        if (ranges.FirstOrDefault(r => groups.All(g => g.Id != r.Group)) is { } homeless)
            return new(RefusalCode.RangeInUnknownGroup, homeless.Id, homeless.Group);
        if (ranges.FirstOrDefault(r => keyspaces.All(k => k.Id != r.Keyspace)) is { } stray)
            return new(RefusalCode.RangeInUnknownKeyspace, stray.Id, stray.Keyspace);
        return keyspaces.Select(k => Coverage(k, ranges)).FirstOrDefault(problem => problem is not null);
    }

    private static Refusal? Coverage(KeyspaceDescriptor keyspace, IReadOnlyList<RangeDescriptor> ranges)
    {
        var sorted = ranges.Where(r => r.Keyspace == keyspace.Id).ToList();
        if (sorted.Count == 0) return new(RefusalCode.KeyspaceWithoutRanges, keyspace.Name);
        sorted.Sort((a, b) => a.Start.Span.SequenceCompareTo(b.Start.Span));
        if (!sorted[0].Start.IsEmpty) return new(RefusalCode.KeyspaceStartUncovered, keyspace.Name);
        if (!sorted[^1].End.IsEmpty) return new(RefusalCode.KeyspaceEndUncovered, keyspace.Name);
        for (var i = 1; i < sorted.Count; i++)
        {
            if (sorted[i - 1].End.IsEmpty || !sorted[i].Start.Span.SequenceEqual(sorted[i - 1].End.Span))
                return new(RefusalCode.RangesDoNotMeet, sorted[i - 1].Id, sorted[i].Id);
            if (sorted[i].Start.Span.SequenceEqual(sorted[i - 1].Start.Span))
                return new(RefusalCode.EmptyRange, sorted[i - 1].Id);
        }
        return null;
    }

    private static T? Repeated<T>(IEnumerable<T> ids) where T : struct, IComparable<T>
    {
        var sorted = ids.Order().ToList();
        for (var i = 1; i < sorted.Count; i++)
            if (sorted[i].CompareTo(sorted[i - 1]) == 0) return sorted[i];
        return null;
    }
}
