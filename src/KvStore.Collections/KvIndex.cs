using KvStore.Client;
using KvStore.Collections.Internal;

namespace KvStore.Collections;

/// <summary>The declaration of an index of a <see cref="KvCollection{T}"/>. Immutable.</summary>
public sealed class KvIndex<T> where T : class
{
    /// <summary>Declares an index.</summary>
    /// <param name="name">The name, which consists of ASCII letters, digits, <c>-</c> and <c>_</c>. It identifies the
    /// stored index, so choose a new name whenever the fields or <see cref="IsUnique"/> change.</param>
    /// <param name="fields">Returns the indexed fields of a record, such as <c>order => [order.Customer, order.Date]
    /// </c>, or no fields to leave the record out of the index. The result must depend only on the record.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public KvIndex(string name, Func<T, KvKeyPart[]> fields)
    {
        ArgumentNullException.ThrowIfNull(fields);
        (Name, Fields) = (Names.Validate(name, "an index"), fields);
    }

    /// <summary>The name of the index.</summary>
    public string Name { get; }

    /// <summary>Whether two records must not have the same values in all fields. The default is false.</summary>
    public bool IsUnique { get; init; }

    internal Func<T, KvKeyPart[]> Fields { get; }
}
