using System.Globalization;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Collections.Internal;

/// <summary>A field of an index that the cluster maintains.</summary>
/// <param name="Definition">The field as the cluster knows it.</param>
/// <param name="NameOfMember">For an enum that is stored as text, returns the text of a member's number.</param>
/// <param name="IsSingle">Whether the property is a <see cref="float"/>.</param>
internal sealed record IndexedField(KvIndexField Definition, Func<long, string>? NameOfMember = null,
    bool IsSingle = false)
{
    /// <summary>Converts a value of a query to the form in which records store it.</summary>
    public KvKeyPart ToStored(KvKeyPart value) => value.Kind switch
    {
        KvKeyPartKind.Integer when NameOfMember is not null => (KvKeyPart)NameOfMember(value.AsInt64()),
        // A record stores 0.1f as 0.1, but a query has widened it to 0.10000000149011612.
        KvKeyPartKind.Double when IsSingle && (float)value.AsDouble() is var single && single == value.AsDouble() =>
            (KvKeyPart)double.Parse(single.ToString(CultureInfo.InvariantCulture), CultureInfo.InvariantCulture),
        _ => value,
    };
}
