using System.Text;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>
/// Relates the keys of a per-tenant index's records to the keys of their entries (docs/internals/formats/indexes.md).
/// Both contain the tenant with its last slash, so no tenant is a prefix of another, and both sort by tenant in the
/// same order. Apply uses the results, so they must never change. Immutable.
/// </summary>
/// <param name="definition">A definition whose first field is a tenant.</param>
internal sealed class TenantKeys(IndexDefinition definition)
{
    private readonly IndexField _field = definition.Fields[0];
    private readonly byte[] _subprefix = Encoding.UTF8.GetBytes(definition.Fields[0].Subprefix);
    private readonly KeyBounds _records = KeyBounds.Prefix(definition.Prefix.Span);

    private ReadOnlySpan<byte> Prefix => definition.Prefix.Span;

    /// <summary>Returns the length of the first segments with their slashes, or 0 if there are fewer.</summary>
    public static int LengthOf(ReadOnlySpan<byte> text, uint segments)
    {
        var length = 0;
        for (var i = 0; i < segments; i++)
        {
            var slash = text[length..].IndexOf((byte)'/');
            if (slash < 0) return 0;
            length += slash + 1;
        }
        return length;
    }

    /// <summary>Returns the length of a key up to the end of its tenant, or 0 if it has no tenant.</summary>
    public int TenantEndOf(ReadOnlySpan<byte> key) =>
        key.StartsWith(Prefix) && LengthOf(key[Prefix.Length..], _field.Segments) is > 0 and var length
            ? Prefix.Length + length : 0;

    public bool IsRecord(ReadOnlySpan<byte> key) =>
        TenantEndOf(key) is > 0 and var end && key[end..].StartsWith(_subprefix);

    /// <summary>Returns the bytes with which all entries of a record's tenant begin.</summary>
    public byte[] Encode(ReadOnlySpan<byte> record) =>
        IndexValues.EncodeTenant(_field, record[Prefix.Length..TenantEndOf(record)]);

    /// <summary>Returns the prefix of the records of the one tenant that has all these entries, or null.</summary>
    public byte[]? RecordPrefixOf(KeyBounds entries)
    {
        var header = IndexValues.EncodeTenant(_field, []);
        if (!entries.Start.Span.StartsWith(header)) return null;
        var rest = entries.Start.Span[header.Length..];
        var tenant = rest[..LengthOf(rest, _field.Segments)];
        return !tenant.IsEmpty && KeyBounds.Prefix([.. header, .. tenant]).Covers(entries)
            ? [.. Prefix, .. tenant, .. _subprefix] : null;
    }

    /// <summary>Returns the entries of the tenants that can have a record in an interval.</summary>
    /// <param name="keys">An interval that overlaps the index's prefix.</param>
    public KeyBounds EntriesTouchedBy(KeyBounds keys) => Translate(keys, Rounding.Down, Rounding.Up);

    /// <summary>Returns the entries of the tenants whose records all lie in an interval. It may be empty.</summary>
    /// <param name="keys">An interval that overlaps the index's prefix.</param>
    public KeyBounds EntriesWithin(KeyBounds keys) => Translate(keys, Rounding.Up, Rounding.Down);

    private KeyBounds Translate(KeyBounds keys, Rounding start, Rounding end) => new(
        keys.Start.Span.SequenceCompareTo(Prefix) <= 0 ? default : Translate(keys.Start.Span, start),
        KeyBounds.Reaches(keys.End.Span, _records.End.Span) ? default : Translate(keys.End.Span, end));

    /// <summary>Converts a bound under the prefix. It is rounded only if it divides the records of a tenant.</summary>
    private ReadOnlyMemory<byte> Translate(ReadOnlySpan<byte> bound, Rounding rounding)
    {
        var end = TenantEndOf(bound);
        var isAfterTenant = end > 0 && bound[end..].SequenceCompareTo(_subprefix) > 0
            && (rounding == Rounding.Up || !bound[end..].StartsWith(_subprefix));
        var entry = IndexValues.EncodeTenant(_field, bound[Prefix.Length..(end > 0 ? end : bound.Length)]);
        return IndexValues.Shorten(isAfterTenant ? KeyBounds.Prefix(entry).End : entry);
    }

    private enum Rounding
    {
        Down,
        Up,
    }
}
