namespace KvStore.Linearizability.Lists;

/// <summary>Classifies a cycle by its edges and explains each of them.</summary>
internal static class CycleExplanation
{
    public static ListAnomaly Describe(List<CycleEdge> cycle, IReadOnlyList<Operation> operations,
        VersionTable versions)
    {
        var kind = cycle.Count(edge => edge.Kind.HasFlag(EdgeKinds.ReadWrite)) switch
        {
            0 when cycle.Exists(edge => edge.Kind == EdgeKinds.WriteRead) => ListAnomalyKind.G1c,
            0 => ListAnomalyKind.G0,
            1 => ListAnomalyKind.GSingle,
            _ => ListAnomalyKind.G2,
        };
        List<DependencyEdge> edges = [.. cycle.Select((edge, i) => Explain(edge, Name(i), Name(i + 1), versions))];
        var reasons = edges.Select((edge, i) => $"{Name(i)} precedes {Name(i + 1)} ({edge.Kind}): {edge.Explanation}");
        return new ListAnomaly(kind, [.. cycle.Select(edge => operations[edge.From])], [.. reasons])
        {
            Edges = edges,
            UsesRealTime = cycle.Exists(edge => (edge.Kind & (EdgeKinds.RealTime | EdgeKinds.Inferred)) != 0),
        };

        string Name(int index) => $"T{(index % cycle.Count) + 1}";
    }

    private static DependencyEdge Explain(CycleEdge edge, string from, string to, VersionTable versions)
    {
        if (edge.Kind == EdgeKinds.RealTime)
            return new(DependencyEdge.RealTime, null, $"{from} returned before {to} was called.");
        var version = versions.All[edge.Version];
        var key = version.Key;
        if (edge.Kind == EdgeKinds.WriteRead)
            return new(DependencyEdge.WriteRead, key.Name, $"{to} read {version} of {key}, which {from} wrote.");
        var later = edge.LaterVersion == OperationGraph.None ? version.Next : versions.All[edge.LaterVersion];
        var basis = edge.Kind.HasFlag(EdgeKinds.Inferred) ? " Real time shows the order of these two lists." : "";
        if (edge.Kind.HasFlag(EdgeKinds.WriteWrite))
            return new(DependencyEdge.WriteWrite, key.Name,
                $"{to} wrote {later} of {key} after {from} wrote {version}.{basis}");
        var seen = version == key.Initial ? "as empty" : $"up to {version}";
        return new(DependencyEdge.ReadWrite, key.Name,
            $"{from} read {key} {seen} and missed {later}, which {to} wrote.{basis}");
    }
}
