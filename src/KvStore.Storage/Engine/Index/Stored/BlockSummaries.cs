namespace KvStore.Storage.Engine.Index.Stored;

/// <summary>
/// Records which range incarnations and revisions each block contains, so that a second pass can skip whole blocks.
/// </summary>
internal sealed class BlockSummaries
{
    private readonly Dictionary<long, Dictionary<RangeIncarnation, BlockSummary>> _pages = [];
    /// <summary>
    /// The summary that the last record was added to. The next record usually belongs to the same summary.
    /// </summary>
    private (long Page, RangeIncarnation Incarnation, BlockSummary? Outline) _last;

    public long Records { get; private set; }

    public void Add(long page, in RecordId id, int keyBytes)
    {
        Records++;
        if (_last.Outline is not { } outline || _last.Page != page || _last.Incarnation != id.Incarnation)
        {
            if (!_pages.TryGetValue(page, out var incarnations)) _pages.Add(page, incarnations = []);
            if (!incarnations.TryGetValue(id.Incarnation, out outline))
                incarnations.Add(id.Incarnation, outline = new BlockSummary());
            _last = (page, id.Incarnation, outline);
        }
        if (id.Revision > outline.Newest) outline.Newest = id.Revision;
        if (keyBytes > outline.KeyBytesMax) outline.KeyBytesMax = keyBytes;
    }

    public bool CanSkipAll(long page, CanSkip canSkip) => _pages.TryGetValue(page, out var incarnations)
        && incarnations.All(incarnation =>
        canSkip(incarnation.Key, incarnation.Value.Newest, incarnation.Value.KeyBytesMax));

    public void Clear()
    {
        _pages.Clear();
        _last = default;
    }

    private sealed class BlockSummary
    {
        public Revision Newest { get; set; }
        public int KeyBytesMax { get; set; }
    }
}
