using Google.Protobuf;
using KvStore.Linearizability.Indexes;
using KvStore.Node.Indexes;
using KvStore.Simulation.CrossGroup;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.Indexes;

/// <summary>Converts between the types of the test's reference model of indexes and the node's own types.</summary>
internal static class NodeModel
{
    public static IndexDefinition On(this ModelIndex index, string prefix) => new()
    {
        KeyspaceId = KeyspaceId.Default.Value, Prefix = Steps.Bytes(prefix), Name = index.Name, Unique = index.IsUnique,
        Fields =
        {
            index.Fields.Select(field => new IndexField
            {
                Pointer = $"/{field.Member}", Type = Enum.Parse<IndexFieldType>(field.Type.ToString()),
                Lowercase = field.IsLowercase, Each = field.IsArray, Fold = field.IsFolded, Required = field.IsRequired,
            }),
        },
    };

    public static IndexQuery On(this ModelQuery query, string prefix) => new(
        new IndexName(KeyspaceId.Default, Steps.Bytes(prefix), query.Index),
        new IndexFilter([.. query.Equal.Select(QueryValue.Json)])
        {
            Lower = BoundOf(query.Lower), Upper = BoundOf(query.Upper), StartsWith = query.StartsWith,
        })
    {
        Order = query.IsDescending ? ScanOrder.Descending : ScanOrder.Ascending, Limit = IndexQuery.LimitMax,
    };

    public static KeyValuePair<string, string> ToModel(this StateMachine.Protos.Commands.KeyValue record) =>
        new(record.Key.ToStringUtf8(), record.Value.ToStringUtf8());

    /// <summary>
    /// Picks a key at which to split the entries of an index. For the unique index on names, the key sometimes
    /// separates the two names that <see cref="TableWriter"/> swaps.
    /// </summary>
    public static ByteString PickCut(IndexDefinition index, VirtualRandom random)
    {
        var json = index.Name == ModelIndex.Names.Name && random.Chance(40) ? $"\"{ModelDocuments.SecondOfPair}\""
            : random.Pick(ModelIndex.Find(index.Name).Fields[0].Samples);
        return ByteString.CopyFrom(IndexValues.Encode(index.Fields[0], Steps.Bytes(json).Span));
    }

    private static QueryBound? BoundOf(ModelBound? bound) =>
        bound is null ? null : new(QueryValue.Json(bound.Json), bound.IsExclusive);
}
