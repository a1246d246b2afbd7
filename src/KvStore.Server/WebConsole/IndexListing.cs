using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

internal sealed record IndexFieldView(string Pointer, IndexFieldType Type, bool Lowercase, bool Each, bool Fold,
    bool Required, uint Segments, string Subprefix);

/// <param name="RecordsEstimate">The approximate number of records during a build, or 0 if it is unknown.</param>
/// <param name="Failure">The reason why the build has stopped, or null.</param>
internal sealed record IndexView(string Keyspace, ReadOnlyMemory<byte> Prefix, string Name, IndexFieldView[] Fields,
    bool IsUnique, IndexState State, ulong RecordsIndexed, ulong RecordsEstimate, string? Failure);

/// <summary>Lists the indexes of all keyspaces whose records the caller may read.</summary>
internal static class IndexListing
{
    public static async Task<IndexView[]> ReadAsync(ConsoleCalls calls)
    {
        var list = await calls.Indexes.ListAsync(new() { AllKeyspaces = true }, ConsoleCalls.Options);
        return [.. list.Indexes.Select(ViewOf)];
    }

    private static IndexView ViewOf(IndexStatus status)
    {
        var (definition, index) = (status.Definition, status.Definition.Index);
        return new(index.Keyspace is "" ? "default" : index.Keyspace, index.Prefix.Memory, index.Name,
            [.. definition.Fields.Select(ViewOf)],
            definition.Unique, status.State, status.RecordsIndexed, status.RecordsEstimate, status.Failure?.Message);
    }

    private static IndexFieldView ViewOf(IndexField field) => new(field.Pointer, field.Type, field.Lowercase,
        field.Each, field.Fold, field.Required, field.Segments, field.Subprefix);
}
