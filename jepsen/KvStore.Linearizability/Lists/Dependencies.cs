namespace KvStore.Linearizability.Lists;

/// <summary>Builds the graph of the orders that every strictly serializable execution must respect.</summary>
internal static class Dependencies
{
    public static OperationGraph Build(IReadOnlyList<Operation> operations, VersionTable versions,
        ListObservations observations)
    {
        var graph = new OperationGraph(operations.Count);
        foreach (var version in versions.All)
        {
            if (version.Next is { } next) graph.Add(version.Writer, next.Writer, EdgeKinds.WriteWrite, version);
        }

        foreach (var (reader, version) in observations.Reads)
        {
            graph.Add(version.Writer, reader, EdgeKinds.WriteRead, version);
            if (version is { Next: { } next, IsIntermediate: false })
                graph.Add(reader, next.Writer, EdgeKinds.ReadWrite, version);
        }

        new VersionChainOrder(graph, operations, versions, observations).AddEdges();
        AddRealTime(graph, operations, observations);
        return graph;
    }

    /// <summary>
    /// Adds the real-time edges. An operation of unknown outcome may take effect at any later time, so it precedes no
    /// other operation.
    /// </summary>
    private static void AddRealTime(OperationGraph graph, IReadOnlyList<Operation> operations,
        ListObservations observations)
    {
        var completed = Enumerable.Range(0, operations.Count)
            .Where(index => operations[index].Outcome == Outcome.Completed).ToArray();
        var returns = Array.ConvertAll(completed, index => operations[index].Return!.Value);
        Array.Sort(returns, completed);
        var order = new TimeOrder(graph, returns);
        for (var i = 0; i < completed.Length; i++) graph.Add(completed[i], order.Junction(i), EdgeKinds.RealTime);
        for (var index = 0; index < operations.Count; index++)
        {
            if (observations.IsCommitted(index))
                graph.Add(order.Junction(order.LastBefore(operations[index].Call)), index, EdgeKinds.None);
        }
    }
}
