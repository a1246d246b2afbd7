using KvStore.Client;

namespace KvStore.Collections.Internal;

/// <summary>
/// Searches a collection's prefix for keys that are not those of its records, such as <c>users/7</c> from an import. It
/// reads only the first key of each type of element, because all keys of one origin look alike.
/// </summary>
internal sealed class ForeignKeys<T>(IKvOperations keys, Schema<T> schema) where T : class
{
    /// <summary>The length of the tag with which an element of a tuple key starts, such as <c>s:</c>.</summary>
    private const int TagBytes = 2;
    private const int SamplesMax = 12;

    private volatile bool _isChecked;

    /// <summary>
    /// Refuses the first use of a collection whose records are stored under other keys, where a get would miss them, a
    /// put would duplicate them and a delete would leave them. Other data may share the prefix. The view of a tenant is
    /// not checked, because it usually serves a single request.
    /// </summary>
    public async ValueTask CheckAsync(CancellationToken cancellationToken)
    {
        if (_isChecked || schema.TenantPrefix is not null) return;

        foreach (var (entry, primaryKey) in await SampleAsync(cancellationToken).ConfigureAwait(false))
            if (primaryKey is not null && Spells(entry.Key, primaryKey)) throw schema.ForeignKey(entry.Key);
        _isChecked = true;
    }

    public async Task<bool> AnyAsync(CancellationToken cancellationToken) =>
        (await SampleAsync(cancellationToken).ConfigureAwait(false)).Count > 0;

    /// <summary>Whether a key contains the values of a primary key in another form.</summary>
    private bool Spells(KvBytes key, KvKeyPart[] primaryKey)
    {
        var words = WordsOf(new KvBytes(key.Memory[schema.Records.Bytes.Length..]).ToString());
        return primaryKey.All(part => part.ToString() is [_, ..] text
            && words.Contains(WordsOf(text), StringComparison.OrdinalIgnoreCase));

        static string WordsOf(string text) =>
            $" {string.Concat(text.Select(character => char.IsLetterOrDigit(character) ? character : ' '))} ";
    }

    /// <summary>Returns foreign keys, each with the primary key of its value if that is a record.</summary>
    private async Task<List<(KvEntry Entry, KvKeyPart[]? PrimaryKey)>> SampleAsync(CancellationToken cancellationToken)
    {
        List<(KvEntry, KvKeyPart[]?)> foreign = [];
        var rest = schema.Records.Range;
        var tagEnd = schema.Records.Bytes.Length + TagBytes;

        for (var samples = 0; samples < SamplesMax && rest.Start.Span.SequenceCompareTo(rest.End.Span) < 0; samples++)
        {
            if (await FirstAsync(rest, cancellationToken).ConfigureAwait(false) is not { } entry) break;

            var primaryKey = FindPrimaryKey(entry);
            if (primaryKey is null || schema.KeyOf(primaryKey) != entry.Key) foreign.Add((entry, primaryKey));

            var alike = entry.Key.Length < tagEnd ? KvRange.Single(entry.Key)
                : KvRange.Prefix(entry.Key.Memory[..tagEnd]);
            rest = rest with { Start = alike.End };
        }
        return foreign;
    }

    private async Task<KvEntry?> FirstAsync(KvRange range, CancellationToken cancellationToken)
    {
        try
        {
            var entries = await keys.ScanAsync(range, new KvScanOptions { Limit = 1 }, cancellationToken)
                .ToListAsync(cancellationToken).ConfigureAwait(false);
            return entries is [var first] ? first : null;
        }
        catch (KvPermissionDeniedException)
        {
            // A user who may access only some records cannot search the prefix.
            return null;
        }
    }

    /// <summary>Returns null if the value is not a record.</summary>
    private KvKeyPart[]? FindPrimaryKey(KvEntry entry)
    {
        try
        {
            return schema.PrimaryKeyOf(schema.Deserialize(entry)) is [_, ..] primaryKey ? primaryKey : null;
        }
        catch (Exception e) when (e is KvSerializationException or KvInvalidArgumentException or NullReferenceException)
        {
            return null;
        }
    }
}
