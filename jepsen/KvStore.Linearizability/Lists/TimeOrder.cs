namespace KvStore.Linearizability.Lists;

/// <summary>
/// Represents real-time order in the graph as a path of auxiliary nodes (junctions). The path has one node per given
/// instant, and leads from earlier to later instants.
/// </summary>
internal sealed class TimeOrder
{
    private readonly long[] _instants;
    private readonly int _firstJunction;

    /// <summary>Adds the path to the graph. The instants are in ascending order.</summary>
    public TimeOrder(OperationGraph graph, long[] instants)
    {
        _instants = instants;
        _firstJunction = graph.NodeCount;
        for (var i = 0; i < instants.Length; i++)
        {
            var junction = graph.AddJunction();
            if (i > 0) graph.Add(junction - 1, junction, EdgeKinds.None);
        }
    }

    /// <summary>
    /// Returns the junction of the instant at a position, or <see cref="OperationGraph.None"/> for -1.
    /// </summary>
    public int Junction(int position) => position < 0 ? OperationGraph.None : _firstJunction + position;

    /// <summary>The position of the last instant that is strictly before the given one, or -1.</summary>
    public int LastBefore(long instant)
    {
        var (low, high) = (0, _instants.Length);
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (_instants[middle] < instant) low = middle + 1;
            else high = middle;
        }

        return low - 1;
    }
}
