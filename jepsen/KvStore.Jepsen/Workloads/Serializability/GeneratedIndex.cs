using KvStore.Client.Indexes;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>An index on the records of <see cref="GeneratedKeys"/>.</summary>
internal sealed record GeneratedIndex(string Name, IndexKind Kind)
{
    public static string FieldOf(IndexKind kind) => kind == IndexKind.Unique ? "code" : "seat";

    public KvIndexDefinition ToDefinition()
    {
        var field = new KvIndexField($"/{FieldOf(Kind)}", KvIndexFieldType.Integer);
        KvIndexField[] fields = Kind == IndexKind.PerTenant ? [KvIndexField.Tenant(), field] : [field];
        return new KvIndexDefinition(GeneratedKeys.RecordPrefix, Name, fields) { IsUnique = Kind == IndexKind.Unique };
    }
}

internal enum IndexKind
{
    Global,
    PerTenant,
    Unique,
}
