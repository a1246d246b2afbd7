using KvStore.Node;

namespace KvStore.Server.Session;

/// <summary>The keys of a batch of gets that stayed locked for longer than the batch could wait.</summary>
internal sealed class UnavailableKeys
{
    public static readonly NodeError Error = new(NodeErrorCode.Unavailable,
        "the key is locked by a transaction across ranges that has not finished yet; try again")
    {
        RetryAfter = TimeSpan.FromMilliseconds(10),
    };

    private readonly HashSet<string> _keys = new(StringComparer.Ordinal);

    public void Add(IReadOnlyList<KeySpan> keys) =>
        _keys.UnionWith(keys.Select(key => Convert.ToBase64String(key.Key.Span)));

    public bool Contains(ReadOnlySpan<byte> key) => _keys.Contains(Convert.ToBase64String(key));
}
