namespace KvStore.Storage.Engine;

/// <summary>
/// Which keys of an interval a read returns, and in which order. The bounds are inclusive, and 0 means no bound. The
/// default selects all keys in key order.
/// </summary>
public readonly record struct KeySelection(SortTarget SortBy, ulong MinModified, ulong MaxModified, ulong MinCreate,
    ulong MaxCreate)
{
    public bool HasFilter => (MinModified | MaxModified | MinCreate | MaxCreate) != 0;

    public bool Matches(in KeyValue entry) =>
        entry.Modified.Value >= MinModified && (MaxModified == 0 || entry.Modified.Value <= MaxModified)
        && entry.Create.Value >= MinCreate && (MaxCreate == 0 || entry.Create.Value <= MaxCreate);

    /// <summary>Entries that are equal in <see cref="SortBy"/> are in ascending key order in both directions.</summary>
    public int Compare(in KeyValue x, in KeyValue y, ScanOrder order)
    {
        var byTarget = SortBy switch
        {
            SortTarget.Version => x.Version.CompareTo(y.Version),
            SortTarget.CreateRevision => x.Create.CompareTo(y.Create),
            SortTarget.ModRevision => x.Modified.CompareTo(y.Modified),
            SortTarget.Value => x.Value.Span.SequenceCompareTo(y.Value.Span),
            _ => x.Key.Span.SequenceCompareTo(y.Key.Span),
        };
        if (byTarget == 0) return x.Key.Span.SequenceCompareTo(y.Key.Span);
        return order == ScanOrder.Ascending ? byTarget : -byTarget;
    }
}
