namespace KvStore.Linearizability.Search;

/// <summary>A set of keys that must be checked together, and the history indexes of the operations on them.</summary>
internal sealed class Component
{
    public List<string> Keys { get; } = [];

    public List<int> Members { get; } = [];

    public bool HasTransactions { get; set; }
}
