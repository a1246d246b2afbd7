namespace KvStore.Storage.Engine.Index.Stored;

/// <summary>
/// Records which range incarnations and revisions each block contains, so that a second pass can skip whole blocks.
/// </summary>
internal sealed class BlockOutlines
{
    private readonly Dictionary<long, Dictionary<Stay, Outline>> _pages = [];
    /// <summary>The outline of the last record, which the next one usually shares.</summary>
    private (long Page, Stay Stay, Outline? Outline) _last;

    public long Records { get; private set; }

    public void Add(long page, in RecordId id, int keyBytes)
    {
        Records++;
        if (_last.Outline is not { } outline || _last.Page != page || _last.Stay != id.Stay)
        {
            if (!_pages.TryGetValue(page, out var stays)) _pages.Add(page, stays = []);
            if (!stays.TryGetValue(id.Stay, out outline)) stays.Add(id.Stay, outline = new Outline());
            _last = (page, id.Stay, outline);
        }
        if (id.Revision > outline.Newest) outline.Newest = id.Revision;
        if (keyBytes > outline.KeyBytesMax) outline.KeyBytesMax = keyBytes;
    }

    public bool CanSkipAll(long page, CanSkip canSkip) => _pages.TryGetValue(page, out var stays)
        && stays.All(stay => canSkip(stay.Key, stay.Value.Newest, stay.Value.KeyBytesMax));

    public void Clear()
    {
        _pages.Clear();
        _last = default;
    }

    private sealed class Outline
    {
        public Revision Newest { get; set; }
        public int KeyBytesMax { get; set; }
    }
}
