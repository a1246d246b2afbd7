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
        var reasons =
            cycle.Select((edge, i) => Explain(edge, $"T{i + 1}", $"T{((i + 1) % cycle.Count) + 1}", versions));
        return new ListAnomaly(kind, [.. cycle.Select(edge => operations[edge.From])], [.. reasons])
        {
            UsesRealTime = cycle.Exists(edge => (edge.Kind & (EdgeKinds.RealTime | EdgeKinds.Inferred)) != 0),
        };
    }

    private static string Explain(CycleEdge edge, string from, string to, VersionTable versions)
    {
        var order = $"{from} precedes {to}";
        if (edge.Kind == EdgeKinds.RealTime) return $"{order} (real time): {from} returned before {to} was called.";
        var version = versions.All[edge.Version];
        if (edge.Kind == EdgeKinds.WriteRead)
            return $"{order} (write-read): {to} read {version} of {version.Key}, which {from} wrote.";
        var later = edge.LaterVersion == OperationGraph.None ? version.Next : versions.All[edge.LaterVersion];
        var basis = edge.Kind.HasFlag(EdgeKinds.Inferred) ? " Real time shows the order of these two lists." : "";
        if (edge.Kind.HasFlag(EdgeKinds.WriteWrite))
            return $"{order} (write-write): {to} wrote {later} of {version.Key} after {from} wrote {version}.{basis}";
        var seen = version == version.Key.Initial ? "as empty" : $"up to {version}";
        return $"{order} (read-write): {from} read {version.Key} {seen} and missed {later}, which {to} wrote.{basis}";
    }
}
