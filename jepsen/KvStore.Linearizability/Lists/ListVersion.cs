namespace KvStore.Linearizability.Lists;

/// <summary>The state of a key after one write, identified by the element that the write added.</summary>
internal sealed class ListVersion(int id, ListKey key, string element)
{
    public const int NoOperation = -1;

    /// <summary>The position in <see cref="VersionTable.All"/>.</summary>
    public int Id => id;

    public ListKey Key => key;

    public string Element => element;

    /// <summary>The index of the writing operation. The initial version has none.</summary>
    public int Writer { get; set; } = NoOperation;

    /// <summary>The branch of the writer that contains the write.</summary>
    public TransactionBranch Branch { get; set; }

    /// <summary>
    /// Whether the write specified only the new element, so that only reads can reveal the preceding elements.
    /// </summary>
    public bool IsBlindAppend { get; set; }

    /// <summary>Whether the writer wrote the key again in the same transaction.</summary>
    public bool IsIntermediate { get; set; }

    /// <summary>The version that this one replaced, if known.</summary>
    public ListVersion? Previous { get; set; }

    /// <summary>The version that replaced this one, if known.</summary>
    public ListVersion? Next { get; set; }

    /// <summary>The first operation that read or wrote a list containing the element.</summary>
    public int Witness { get; set; } = NoOperation;

    /// <summary>The element before this one in the list of <see cref="Witness"/>, or null if it came first.</summary>
    public ListVersion? Prefix { get; set; }

    /// <summary>
    /// An already verified list that ends with this element. Identical lists need not be parsed again.
    /// </summary>
    public string? VerifiedText { get; set; }

    public override string ToString() => Writer == NoOperation ? "the empty list" : $"element {element}";
}
