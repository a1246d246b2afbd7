using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>The conditions with which a transaction checks that the result of a query has not changed.</summary>
internal static class IndexConditions
{
    /// <summary>
    /// Returns the condition that no entry of an interval has changed since a revision. Its key is the prefix of the
    /// records that can have these entries, and serves only to route and authorize the transaction.
    /// </summary>
    /// <param name="index">The index.</param>
    /// <param name="entries">An interval within one range of the index.</param>
    /// <param name="revision">The revision at which that range was read.</param>
    public static Compare Unchanged(IndexDescriptor index, KeyBounds entries, Revision revision) => new()
    {
        Key = KeyOf(index.Schema, entries),
        IndexUnchanged = new IndexCondition
        {
            IndexId = index.Id.Value, Start = UnsafeByteOperations.UnsafeWrap(entries.Start),
            End = UnsafeByteOperations.UnsafeWrap(entries.End), Revision = revision.Value,
        }.ToByteString(),
    };

    /// <summary>Returns the content of a condition, or null if it is not a valid condition on an index.</summary>
    public static IndexCondition? Of(Compare compare)
    {
        if (compare is not { HasIndexUnchanged: true, HasEnd: false, Relation: CompareRelation.Equal }) return null;
        try
        {
            var condition = IndexCondition.Parser.ParseFrom(compare.IndexUnchanged);
            return KeyBounds.IsBefore(condition.Start.Span, condition.End.Span) ? condition : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    /// <summary>
    /// Whether the index belongs to the keyspace and the key by which the condition was authorized. Otherwise the
    /// condition is false.
    /// </summary>
    public static bool Fits(Compare compare, IndexSchema index, KeyspaceId keyspace, KeyBounds entries) =>
        index.Definition.KeyspaceId == keyspace.Value && compare.Key == KeyOf(index, entries);

    /// <summary>Returns a condition on the same key that never holds.</summary>
    public static Compare False(Compare compare) =>
        new() { Key = compare.Key, Relation = CompareRelation.Less, Version = 0 };

    private static ByteString KeyOf(IndexSchema index, KeyBounds entries) =>
        index.RecordPrefixOf(entries) is { IsEmpty: false } prefix
            ? UnsafeByteOperations.UnsafeWrap(prefix) : ByteString.CopyFrom(0);
}
