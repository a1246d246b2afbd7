namespace KvStore.Linearizability.Lists;

/// <summary>
/// Finds dependency cycles, preferring short cycles and the most severe anomaly classes. If the graph has a cycle, the
/// search always finds one. It spends only limited effort on finding a shorter or more severe one.
/// </summary>
internal sealed class CycleSearch(OperationGraph graph, IReadOnlyList<Operation> operations,
    CancellationToken cancellation)
{
    private const long StepsPerClassMax = 5_000_000;
    private const EdgeKinds Flow = EdgeKinds.WriteWrite | EdgeKinds.WriteRead;

    /// <summary>
    /// For each anomaly class, in search order, the edge kinds allowed for a cycle's first edge and for its other
    /// edges.
    /// </summary>
    private static readonly (EdgeKinds First, EdgeKinds Others)[] Classes =
    [
        (EdgeKinds.WriteWrite, EdgeKinds.WriteWrite),
        (EdgeKinds.WriteRead, Flow),
        (EdgeKinds.ReadWrite, Flow),
        (EdgeKinds.ReadWrite, Flow | EdgeKinds.ReadWrite),
        (EdgeKinds.WriteWrite, EdgeKinds.WriteWrite | EdgeKinds.RealTime),
        (EdgeKinds.WriteRead, Flow | EdgeKinds.RealTime),
        (EdgeKinds.ReadWrite | EdgeKinds.Inferred, Flow | EdgeKinds.RealTime | EdgeKinds.Inferred),
        (EdgeKinds.All & ~EdgeKinds.RealTime, EdgeKinds.All),
    ];

    private long[]? _earliestCalls;
    private long _steps;

    /// <summary>Returns at most one cycle for each class and for each strongly connected component.</summary>
    public List<List<CycleEdge>> Find()
    {
        List<List<CycleEdge>> cycles = [];
        var components = StrongComponents.Of(graph, EdgeKinds.All);
        var unexplained = components.Where(component => component != StrongComponents.Acyclic).ToHashSet();
        foreach (var (first, others) in Classes)
        {
            if (unexplained.Count == 0) break;
            if (FindShortest(first, others, node => unexplained.Contains(components[node])) is not { } cycle) continue;
            cycles.Add(cycle);
            unexplained.Remove(components[cycle[0].From]);
        }

        Invariant.That(cycles.Count > 0 || unexplained.Count == 0);
        return cycles;
    }

    private List<CycleEdge>? FindShortest(EdgeKinds first, EdgeKinds others, Func<int, bool> isWanted)
    {
        var components = StrongComponents.Of(graph, first | others);
        List<CycleEdge>? shortest = null;
        _steps = 0;
        // Try the edges that point furthest back in time first. Such an edge is the most likely cause of the anomaly,
        // and tends to lie on a short cycle.
        var calls = _earliestCalls ??= EarliestCalls();
        var candidates = new PriorityQueue<(int From, int Edge), long>(Candidates(first, components, isWanted)
            .Select(each => (each, calls[graph[each.Edge].To] - calls[each.From])));
        while (candidates.TryDequeue(out var candidate, out _))
        {
            var (from, edge) = candidate;
            cancellation.ThrowIfCancellationRequested();
            if (Close(from, edge, others, components) is { } cycle && cycle.Count < (shortest?.Count ?? int.MaxValue))
                shortest = cycle;
            if (shortest?.Count <= 2 || _steps > StepsPerClassMax) break;
        }

        return shortest;
    }

    private IEnumerable<(int From, int Edge)> Candidates(EdgeKinds kinds, int[] components, Func<int, bool> isWanted)
    {
        for (var node = 0; node < operations.Count; node++)
        {
            if (components[node] == StrongComponents.Acyclic || !isWanted(node)) continue;
            for (var edge = graph.FirstEdge(node); edge != OperationGraph.None; edge = graph[edge].Sibling)
            {
                if (graph[edge].IsWithin(kinds) && components[graph[edge].To] == components[node])
                    yield return (node, edge);
            }
        }
    }

    /// <summary>
    /// Returns a time for each graph node. For an operation, this is its call time. For an auxiliary node (a junction),
    /// it is the earliest call time among the node's successors.
    /// </summary>
    private long[] EarliestCalls()
    {
        var calls = new long[graph.NodeCount];
        for (var node = 0; node < operations.Count; node++) calls[node] = operations[node].Call;
        for (var junction = graph.NodeCount - 1; junction >= operations.Count; junction--)
        {
            calls[junction] = long.MaxValue;
            for (var edge = graph.FirstEdge(junction); edge != OperationGraph.None; edge = graph[edge].Sibling)
                calls[junction] = Math.Min(calls[junction], calls[graph[edge].To]);
        }

        return calls;
    }

    /// <summary>
    /// Closes a cycle by searching breadth-first for a path back to the first edge's source. Only operations count
    /// towards the path's length, not the auxiliary junction nodes.
    /// </summary>
    private List<CycleEdge>? Close(int start, int firstEdge, EdgeKinds allowed, int[] components)
    {
        var arrivals = new Dictionary<int, (int From, int Edge)>();
        var reachedOperations = new Queue<int>();
        var reachedJunctions = new Queue<int>();
        Reach(start, firstEdge);
        while (reachedJunctions.TryDequeue(out var node) || reachedOperations.TryDequeue(out node))
        {
            for (var edge = graph.FirstEdge(node); edge != OperationGraph.None; edge = graph[edge].Sibling)
            {
                _steps++;
                if (!graph[edge].IsWithin(allowed) || components[graph[edge].To] != components[start]) continue;
                Reach(node, edge);
                if (graph[edge].To == start) return Retrace(start, arrivals);
            }
        }

        return null;

        void Reach(int from, int edge)
        {
            var to = graph[edge].To;
            if (!arrivals.TryAdd(to, (from, edge))) return;
            (graph.IsJunction(to) ? reachedJunctions : reachedOperations).Enqueue(to);
        }
    }

    private List<CycleEdge> Retrace(int start, Dictionary<int, (int From, int Edge)> arrivals)
    {
        List<CycleEdge> cycle = [];
        var node = start;
        do
        {
            var (from, edge) = arrivals[node];
            var later = graph.IsJunction(from) ? graph[edge].Version : OperationGraph.None;
            while (graph.IsJunction(from)) (from, edge) = arrivals[from];
            cycle.Add(new CycleEdge(from, graph[edge].Kind, graph[edge].Version, later));
            node = from;
        }
        while (node != start);
        cycle.Reverse();
        return cycle;
    }
}
