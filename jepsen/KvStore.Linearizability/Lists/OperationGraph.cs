namespace KvStore.Linearizability.Lists;

/// <summary>
/// A directed graph whose first nodes are the operations of a history. The other nodes are junctions, which connect m
/// operations to n others with m + n edges instead of m × n. An edge between two junctions always leads to the junction
/// that was added later.
/// </summary>
internal sealed class OperationGraph(int operationCount)
{
    public const int None = -1;

    private readonly List<int> _firstEdges = [.. Enumerable.Repeat(None, operationCount)];
    private readonly List<Edge> _edges = [];

    public int NodeCount => _firstEdges.Count;

    public Edge this[int edge] => _edges[edge];

    public bool IsJunction(int node) => node >= operationCount;

    /// <summary>The first edge that leaves the node. <see cref="Edge.Sibling"/> leads to the others.</summary>
    public int FirstEdge(int node) => _firstEdges[node];

    public int AddJunction()
    {
        _firstEdges.Add(None);
        return _firstEdges.Count - 1;
    }

    /// <summary>
    /// Adds an edge. Does nothing if both ends are the same node, or if the source is <see cref="None"/>.
    /// </summary>
    public void Add(int from, int to, EdgeKinds kind, ListVersion? version = null)
    {
        if (from == to || from == None) return;
        _edges.Add(new Edge(to, _firstEdges[from], version?.Id ?? None, kind));
        _firstEdges[from] = _edges.Count - 1;
    }

    /// <summary>
    /// An edge of the graph. <c>Version</c> is the version that the source operation read or wrote. If the edge leads
    /// from a junction to an operation, it is instead the version that the target operation wrote.
    /// </summary>
    internal readonly record struct Edge(int To, int Sibling, int Version, EdgeKinds Kind)
    {
        public bool IsWithin(EdgeKinds allowed) => (Kind & ~allowed) == 0;
    }
}
