namespace KvStore.Linearizability.Lists;

/// <summary>The versions of one key.</summary>
internal sealed class ListKey
{
    public ListKey(string name, int initialId)
    {
        Name = name;
        Initial = new ListVersion(initialId, this, element: "");
    }

    public string Name { get; }

    /// <summary>The key's initial version, which is the empty list.</summary>
    public ListVersion Initial { get; }

    /// <summary>The written versions, indexed by their last element.</summary>
    public Dictionary<string, ListVersion> Versions { get; } = new(StringComparer.Ordinal);

    /// <summary>Whether an anomaly has shown that the versions have no single order.</summary>
    public bool IsContradictory { get; set; }

    public ListVersion? Find(ReadOnlySpan<char> element) =>
        Versions.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(element, out var version) ? version : null;

    public override string ToString() => Value.Of(Name).ToString();
}
