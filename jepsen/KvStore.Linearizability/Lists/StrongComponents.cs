namespace KvStore.Linearizability.Lists;

/// <summary>Tarjan's algorithm for strongly connected components, with an explicit stack.</summary>
internal static class StrongComponents
{
    /// <summary>The component of a node that lies on no cycle.</summary>
    public const int Acyclic = -1;

    private const int Open = -2;

    /// <summary>Returns the component of each node, using only edges of the allowed kinds.</summary>
    public static int[] Of(OperationGraph graph, EdgeKinds allowed)
    {
        var components = new int[graph.NodeCount];
        var visitOrder = new int[graph.NodeCount];
        var lowest = new int[graph.NodeCount];
        var path = new Stack<(int Node, int Edge)>();
        var open = new Stack<int>();
        var visited = 0;
        for (var root = 0; root < graph.NodeCount; root++)
        {
            if (visitOrder[root] == 0) Enter(root);
            while (path.TryPop(out var top))
            {
                if (top.Edge == OperationGraph.None) Leave(top.Node);
                else Follow(top.Node, graph[top.Edge]);
            }
        }

        return components;

        void Enter(int node)
        {
            visitOrder[node] = lowest[node] = ++visited;
            components[node] = Open;
            open.Push(node);
            path.Push((node, graph.FirstEdge(node)));
        }

        void Follow(int node, OperationGraph.Edge edge)
        {
            path.Push((node, edge.Sibling));
            if (!edge.IsWithin(allowed)) return;
            if (visitOrder[edge.To] == 0) Enter(edge.To);
            else if (components[edge.To] == Open) lowest[node] = Math.Min(lowest[node], visitOrder[edge.To]);
        }

        void Leave(int node)
        {
            if (path.TryPeek(out var parent)) lowest[parent.Node] = Math.Min(lowest[parent.Node], lowest[node]);
            if (lowest[node] != visitOrder[node]) return;
            var component = open.Peek() == node ? Acyclic : node;
            while (components[node] == Open) components[open.Pop()] = component;
        }
    }
}
