namespace KvStore.Linearizability.Lists;

/// <summary>Adds the dependencies between versions whose order cannot be derived from any observed list.</summary>
/// <remarks>
/// A chain is a sequence of versions of which each directly replaced the one before. An unconditional put starts a new
/// chain, and so does an append that was never read. Chains of one key cannot interleave. The chain that starts with
/// the empty list is first. Among the others, A precedes B if any operation on A returned before any operation on B was
/// called. Then the writer and the readers of A's last version precede the writer of B's first version.
/// </remarks>
internal sealed class VersionChainOrder(OperationGraph graph, IReadOnlyList<Operation> operations,
    VersionTable versions,
    ListObservations observations)
{
    private readonly Chain?[] _chainOfVersion = new Chain?[versions.All.Count];

    public void AddEdges()
    {
        var chainsByKey = versions.Keys.Where(key => !key.IsContradictory).Select(FindChains).ToList();
        foreach (var (reader, version) in observations.Reads)
        {
            if (_chainOfVersion[version.Id] is { } chain) Include(chain, reader, version, EdgeKinds.ReadWrite);
        }

        foreach (var chains in chainsByKey) OrderByTime(chains);
    }

    /// <summary>Returns the chains that follow the initial one.</summary>
    private List<Chain> FindChains(ListKey key)
    {
        var chains = key.Versions.Values.Where(version => version.Previous is null && observations.IsCommitted(version))
            .Select(first => Follow(first, EdgeKinds.Inferred)).ToList();
        if (chains.Count == 0) return chains;
        var initial = Follow(key.Initial, EdgeKinds.None);
        foreach (var chain in chains) Precede(initial.End, chain);
        return chains;
    }

    private Chain Follow(ListVersion first, EdgeKinds basis)
    {
        var chain = new Chain(first, graph.AddJunction(), basis);
        for (var version = first; version is not null; version = version.Next)
        {
            _chainOfVersion[version.Id] = chain;
            if (version.Writer != ListVersion.NoOperation)
                Include(chain, version.Writer, version, EdgeKinds.WriteWrite);
        }

        return chain;
    }

    private void Include(Chain chain, int index, ListVersion version, EdgeKinds kind)
    {
        var operation = operations[index];
        chain.LastCall = Math.Max(chain.LastCall, operation.Call);
        if (operation.Outcome == Outcome.Completed)
            chain.FirstReturn = Math.Min(chain.FirstReturn, operation.Return!.Value);
        if (version.Next is null) graph.Add(index, chain.End, kind | chain.Basis, version);
    }

    private void OrderByTime(List<Chain> chains)
    {
        if (chains.Count < 2) return;
        chains.Sort((a, b) => a.FirstReturn.CompareTo(b.FirstReturn));
        var order = new TimeOrder(graph, [.. chains.Select(chain => chain.FirstReturn)]);
        for (var i = 0; i < chains.Count; i++)
        {
            var chain = chains[i];
            graph.Add(chain.End, order.Junction(i), EdgeKinds.None);
            var last = order.LastBefore(chain.LastCall);
            Precede(order.Junction(Math.Min(last, i - 1)), chain);

            // Chains that come later in the sorted list can also precede this chain in real time, so add a direct edge
            // from each of them. The shared path of auxiliary nodes (`order`) cannot be used for this: its nodes from
            // position i on also follow this chain, so the chain would precede itself.
            for (var j = i + 1; j <= last; j++)
            {
                Precede(chains[j].End, chain);
                var closesCycle = chain.FirstReturn < chains[j].LastCall;
                if (closesCycle) break;
            }
        }
    }

    private void Precede(int junction, Chain chain) =>
        graph.Add(junction, chain.First.Writer, EdgeKinds.None, chain.First);

    /// <summary>
    /// A sequence of versions, each of which directly replaced the previous one. <see cref="End"/> is an auxiliary
    /// graph node (a junction) that comes after all operations on the last version.
    /// </summary>
    private sealed record Chain(ListVersion First, int End, EdgeKinds Basis)
    {
        public long FirstReturn { get; set; } = long.MaxValue;

        public long LastCall { get; set; } = long.MinValue;
    }
}
