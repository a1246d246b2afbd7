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
    internal KvIndex(string name, IndexedProperties fields)
    {
        Name = Names.Validate(name, "an index");
        Fields = fields;
    }

    /// <summary>The name of the index.</summary>
    public string Name { get; }

    /// <summary>Whether two records must not have the same values in all fields.</summary>
    public bool IsUnique { get; internal init; }

    internal IndexedProperties Fields { get; }
}
