using System.ComponentModel;
using System.Linq.Expressions;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Collections.Internal;

namespace KvStore.Collections;

/// <summary>Declares the indexes of a <see cref="KvCollection{T}"/>, which the cluster maintains.</summary>
public static class KvIndex
{
    /// <summary>Declares an index on properties. A record in which one of them is null is left out.</summary>
    /// <param name="name">The name, which consists of ASCII letters, digits, <c>-</c> and <c>_</c>.</param>
    /// <param name="fields">Each selects a serialized property, such as <c>user => user.Address.City</c>. It can be a
    /// string, optionally followed by <c>ToLowerInvariant()</c>, a number, an enum, a Boolean, a GUID, a date or a
    /// point in time. For a list of these, each element is indexed. The collection's client must use a
    /// <see cref="KvJsonSerializer"/>.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public static KvIndex<T> On<T>(string name, params Expression<Func<T, object?>>[] fields) where T : class =>
        new(name, IndexedProperties.Of(name, fields));

    /// <summary>Declares an index on JSON fields, which works with custom converters and serializers.</summary>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public static KvIndex<T> On<T>(string name, params KvIndexField[] fields) where T : class =>
        new(name, IndexedProperties.Of(fields));

    /// <summary>Declares an index in which no two records can have the same values.</summary>
    /// <inheritdoc cref="On{T}(string, Expression{Func{T, object}}[])"/>
    public static KvIndex<T> Unique<T>(string name, params Expression<Func<T, object?>>[] fields) where T : class =>
        new(name, IndexedProperties.Of(name, fields)) { IsUnique = true };

    /// <summary>Declares an index on JSON fields in which no two records can have the same values.</summary>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public static KvIndex<T> Unique<T>(string name, params KvIndexField[] fields) where T : class =>
        new(name, IndexedProperties.Of(fields)) { IsUnique = true };
}

/// <summary>The declaration of an index, as <see cref="KvIndex"/> returns it. Immutable.</summary>
public sealed class KvIndex<T> where T : class
{
    /// <summary>
    /// Deprecated: use <see cref="KvIndex"/>. Declares a client-side index, as in release 0.5.0. Only this library
    /// maintains it, so every other write of a record makes it wrong.
    /// </summary>
    /// <param name="name">The name, which consists of ASCII letters, digits, <c>-</c> and <c>_</c>. It identifies the
    /// stored index, so choose a new name whenever the fields or <see cref="IsUnique"/> change.</param>
    /// <param name="fields">Returns the indexed fields of a record, such as <c>order => [order.Customer, order.Date]
    /// </c>, or no fields to leave the record out of the index. The result must depend only on the record.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public KvIndex(string name, Func<T, KvKeyPart[]> fields)
    {
        ArgumentNullException.ThrowIfNull(fields);
        (Name, ClientFields) = (Names.Validate(name, "an index"), fields);
    }

    internal KvIndex(string name, IndexedProperties properties) =>
        (Name, ServerFields) = (Names.Validate(name, "an index"), properties);

    /// <summary>The name of the index.</summary>
    public string Name { get; }

    /// <summary>Whether two records must not have the same values in all fields. The default is false.</summary>
    public bool IsUnique { get; init; }

    /// <summary>The fields of a client-side index, or null if the cluster maintains the index.</summary>
    internal Func<T, KvKeyPart[]>? ClientFields { get; }

    /// <summary>The fields of an index that the cluster maintains, or null for a client-side index.</summary>
    internal IndexedProperties? ServerFields { get; }
}
