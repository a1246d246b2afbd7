using Google.Protobuf;
using Google.Protobuf.Collections;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions;

/// <summary>
/// Finds the transactions that need <c>across_ranges</c> in a keyspace that is sharded by prefix, because they leave
/// the colocation unit of their first key. No others get the field, because it excludes them from batches.
/// </summary>
internal static class PrefixCrossing
{
    private const byte Separator = (byte)'/';
    private const byte AcrossRangesTag = TransactionRequest.AcrossRangesFieldNumber << 3;

    public static bool LeavesUnit(TransactionRequest transaction, ByteString firstKey)
    {
        var separator = firstKey.Span.IndexOf(Separator);
        var unit = separator < 0 ? firstKey.Span : firstKey.Span[..(separator + 1)];
        return unit.IsEmpty || !Contains(unit, transaction);
    }

    /// <summary>Returns a copy of a serialized transaction with the field.</summary>
    public static byte[] Mark(ReadOnlySpan<byte> transaction) => [.. transaction, AcrossRangesTag, 1];

    private static bool Contains(ReadOnlySpan<byte> unit, TransactionRequest transaction)
    {
        for (var i = 0; i < transaction.Compares.Count; i++)
        {
            var compare = transaction.Compares[i];
            if (!Contains(unit, compare.Key, compare.HasEnd ? compare.End : null)) return false;
        }
        return Contains(unit, transaction.Success) && Contains(unit, transaction.Failure);
    }

    private static bool Contains(ReadOnlySpan<byte> unit, RepeatedField<TransactionOperation> operations)
    {
        for (var i = 0; i < operations.Count; i++)
        {
            var isInside = operations[i] switch
            {
                { Get: { } get } => Contains(unit, get.Key, get.HasEnd ? get.End : null),
                { Delete: { } delete } => Contains(unit, delete.Key, delete.HasEnd ? delete.End : null),
                { Put: { } put } => Contains(unit, put.Key, end: null)
                    && (put.Update?.NumberedPut is not { } numbered || ContainsPrefix(unit, numbered.Prefix.Span)),
                var nested => Contains(unit, nested.Transaction),
            };
            if (!isInside) return false;
        }
        return true;
    }

    /// <param name="unit">A prefix that ends with the separator, or a key without one, which is its own unit.</param>
    /// <param name="key">A key, or the start of an interval.</param>
    /// <param name="end">The exclusive end of the interval, or null for a key.</param>
    private static bool Contains(ReadOnlySpan<byte> unit, ByteString key, ByteString? end)
    {
        if (unit[^1] != Separator)
            return key.Span.SequenceEqual(unit) && (end is null || IsFollowedBy(unit, 0, end.Span));

        if (!key.Span.StartsWith(unit)) return false;
        if (end is null || end.Span.StartsWith(unit)) return true;

        // The end may also be the first key after the unit.
        return IsFollowedBy(unit[..^1], Separator + 1, end.Span);
    }

    /// <summary>Whether a key consists of a stem and one more byte.</summary>
    private static bool IsFollowedBy(ReadOnlySpan<byte> stem, byte last, ReadOnlySpan<byte> key) =>
        key.Length == stem.Length + 1 && key[^1] == last && key.StartsWith(stem);

    private static bool ContainsPrefix(ReadOnlySpan<byte> unit, ReadOnlySpan<byte> prefix) =>
        unit[^1] == Separator && prefix.StartsWith(unit);
}
