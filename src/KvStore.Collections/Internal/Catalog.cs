using System.Text.Json;
using KvStore.Client;

namespace KvStore.Collections.Internal;

/// <summary>The stored list of a collection's client-side indexes (docs/internals/formats/collections.md).</summary>
internal sealed record Catalog(int Format, Dictionary<string, CatalogEntry> Indexes)
{
    private const int OpenFormat = 1;

    /// <summary>The format of a catalog to which no package adds an index, so that writes need not read it.</summary>
    public const int SealedFormat = 2;

    /// <summary>A missing key is an open catalog without indexes.</summary>
    public static Catalog Parse(KvKey key, KvEntry? stored)
    {
        if (stored is not { } entry) return new(OpenFormat, []);
        try
        {
            if (JsonSerializer.Deserialize(entry.Value.Span, CatalogJson.Default.Catalog)
                is { Format: OpenFormat or SealedFormat } catalog)
                return catalog;
        }
        catch (JsonException e)
        {
            throw Unreadable(key, e);
        }
        throw Unreadable(key, null);
    }

    /// <summary>Returns the name of an index that writers would have to maintain, or null if there is none.</summary>
    public string? FindIndexInUse() => Indexes.FirstOrDefault(index => index.Value.State != IndexState.Dropping).Key;

    public Catalog SealedIfUnused() => FindIndexInUse() is null ? this with { Format = SealedFormat } : this;

    public KvBytes ToBytes() => JsonSerializer.SerializeToUtf8Bytes(this, CatalogJson.Default.Catalog);

    private static KvPreconditionFailedException Unreadable(KvKey key, Exception? cause) => new(
        $"The key '{key}' does not hold a list of indexes in a known format. If a later version of "
        + "KvStore.Collections wrote it, upgrade the package. Otherwise, choose another name for the collection.",
        inner: cause);
}
