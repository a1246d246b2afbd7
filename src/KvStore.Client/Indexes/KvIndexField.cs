namespace KvStore.Client.Indexes;

/// <summary>A field of an index.</summary>
/// <param name="Pointer">The field's JSON Pointer (RFC 6901), such as <c>/address/city</c>. A tenant has none.</param>
/// <param name="Type">The type of the field, or of its elements if it is an array.</param>
public sealed record KvIndexField(string Pointer, KvIndexFieldType Type = KvIndexFieldType.Text)
{
    /// <summary>Whether the text of records and queries is converted to lower case before it is compared.</summary>
    public bool IsLowercase { get; init; }

    /// <summary>Whether the field is an array whose elements are indexed. An index can have one such field.</summary>
    public bool IsArray { get; init; }

    /// <summary>
    /// Whether texts are equal if they differ only in case or in the composition of their characters, by the rules of
    /// Unicode 17. It includes the effect of <see cref="IsLowercase"/>.
    /// </summary>
    public bool IsFolded { get; init; }

    /// <summary>
    /// Whether a record is refused, instead of left out, if the field is missing or null.
    /// </summary>
    public bool IsRequired { get; init; }

    /// <summary>For a tenant, the number of key segments that form it. For other types, it is 0.</summary>
    public int Segments { get; init; }

    /// <summary>For a tenant, the text that follows it in the records' keys. For other types, it is empty.</summary>
    public string Subprefix { get; init; } = "";

    /// <summary>
    /// Returns the first field of a per-tenant index, whose entries are stored in the same Raft group as the tenant's
    /// records. The tenant is the part of a key between the index's prefix and a slash: with the prefix <c>t/</c>, the
    /// tenant of <c>t/acme/users/1</c> is <c>acme</c>. A query gives it as its first value, and a unique index is
    /// unique within each tenant.
    /// </summary>
    /// <param name="segments">The number of segments that form the tenant, from 1 to 8. Each ends in a slash, so a
    /// tenant of two segments is <c>eu/acme</c>.</param>
    /// <param name="subprefix">The text with which the keys of the records continue after the tenant's slash, such as
    /// <c>users/</c>. The index ignores all other keys.</param>
    public static KvIndexField Tenant(int segments = 1, string subprefix = "") =>
        new("", KvIndexFieldType.Tenant) { Segments = segments, Subprefix = subprefix };
}
