using System.ComponentModel;
using Google.Protobuf;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Indexes;

/// <summary>The definition of a secondary index. Two definitions are equal if they define the same index.</summary>
public sealed class KvIndexDefinition : IEquatable<KvIndexDefinition>
{
    /// <summary>Defines an index. The cluster validates the definition when the index is created.</summary>
    /// <param name="prefix">The prefix of the records' keys, such as <c>users/</c>.</param>
    /// <param name="name">1 to 63 ASCII letters, digits, <c>-</c> and <c>_</c>.</param>
    /// <param name="fields">The fields. A record is left out if an optional one is missing or null.</param>
    public KvIndexDefinition(KvBytes prefix, string name, params KvIndexField[] fields)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(fields);
        (Prefix, Name, Fields) = (prefix.ToArray(), name, [.. fields.Select(AsReported)]);
    }

    /// <summary>The prefix of the records' keys.</summary>
    public KvBytes Prefix { get; }

    /// <summary>The name, which identifies the index among those of its prefix.</summary>
    public string Name { get; }

    /// <summary>The fields by which the records are ordered. Records with equal fields are ordered by key.</summary>
    public IReadOnlyList<KvIndexField> Fields { get; }

    /// <summary>Whether two records must not have the same values in all fields. The default is false.</summary>
    public bool IsUnique { get; init; }

    /// <summary>
    /// In a cluster map, whether the index is unique and has been ready. It does not affect equality, and only
    /// <see cref="IKvIndexes.BeginRestoreAsync"/> uses it.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool IsEnforced { get; init; }

    internal bool IsPerTenant => Fields.Any(each => each.Type == KvIndexFieldType.Tenant);

    /// <inheritdoc/>
    public bool Equals(KvIndexDefinition? other) => other is not null && Prefix == other.Prefix && Name == other.Name
        && IsUnique == other.IsUnique && Fields.SequenceEqual(other.Fields);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as KvIndexDefinition);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Prefix, Name);

    internal static KvIndexDefinition From(V1.IndexDefinition index) => new(index.Index.Prefix.Memory, index.Index.Name,
    [
        .. index.Fields.Select(field => new KvIndexField(field.Pointer, (KvIndexFieldType)field.Type)
        {
            IsLowercase = field.Lowercase, IsArray = field.Each, IsFolded = field.Fold, IsRequired = field.Required,
            Segments = (int)field.Segments, Subprefix = field.Subprefix,
        }),
    ]) { IsUnique = index.Unique, IsEnforced = index.Enforced };

    internal V1.IndexDefinition ToWire(string keyspace) => new()
    {
        Index = new() { Keyspace = keyspace, Prefix = ByteString.CopyFrom(Prefix.Span), Name = Name },
        Unique = IsUnique,
        Fields =
        {
            Fields.Select(field => new V1.IndexField
            {
                Pointer = field.Pointer, Type = (V1.IndexFieldType)field.Type, Lowercase = field.IsLowercase,
                Each = field.IsArray, Fold = field.IsFolded, Required = field.IsRequired,
                Segments = (uint)field.Segments, Subprefix = field.Subprefix,
            }),
        },
    };

    internal KvIndexDefinition WithPrefix(KvBytes prefix) => new(prefix, Name, [.. Fields]) { IsUnique = IsUnique };

    /// <summary>Applies the cluster's default, so that a declared definition equals the reported one.</summary>
    private static KvIndexField AsReported(KvIndexField field) =>
        field is { Type: KvIndexFieldType.Tenant, Segments: 0 } ? field with { Segments = 1 } : field;
}
