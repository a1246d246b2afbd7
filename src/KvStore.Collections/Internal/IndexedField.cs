using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Collections.Internal;

/// <summary>A field of an index that the cluster maintains.</summary>
/// <param name="Definition">The field as the cluster knows it.</param>
/// <param name="NameOfMember">For an enum that is stored as text, returns the text of a member's number.</param>
internal sealed record IndexedField(KvIndexField Definition, Func<long, string>? NameOfMember = null)
{
    /// <summary>Converts a value of a query to the form in which records store it.</summary>
    public KvKeyPart ToStored(KvKeyPart value) =>
        NameOfMember is not null && value.Kind == KvKeyPartKind.Integer ? NameOfMember(value.AsInt64()) : value;
}
