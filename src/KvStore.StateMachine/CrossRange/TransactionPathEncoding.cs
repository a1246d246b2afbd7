using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Encodes a <see cref="TransactionPath"/> for storage. There is one byte for each transaction that runs, including
/// nested ones, in order of execution. The byte is 1 if that transaction's conditions hold. The path's counters
/// follow these bytes.
/// </summary>
internal static class TransactionPathEncoding
{
    public static ByteString Encode(TransactionPath path)
    {
        var bytes = new List<byte>();
        Append(path, bytes);
        bytes.AddRange(path.Counters.Span);
        return UnsafeByteOperations.UnsafeWrap(bytes.ToArray());
    }

    /// <summary>
    /// Decodes the branches that a transaction takes. The argument may be the transaction's piece for any one range (a
    /// share), because each piece has the same nesting as the whole transaction.
    /// </summary>
    public static TransactionPath Decode(Transaction share, ByteString path)
    {
        var rest = path.Span;
        var branches = Read(share, ref rest);
        return rest.IsEmpty ? branches : branches with { Counters = ByteString.CopyFrom(rest) };
    }

    private static void Append(TransactionPath path, List<byte> bytes)
    {
        bytes.Add(path.Succeeded ? (byte)1 : (byte)0);
        foreach (var nested in path.Nested) Append(nested, bytes);
    }

    private static TransactionPath Read(Transaction transaction, ref ReadOnlySpan<byte> rest)
    {
        var succeeded = rest[0] != 0;
        rest = rest[1..];
        var nested = new List<TransactionPath>();
        foreach (var operation in TransactionPath.Branch(transaction, succeeded))
            if (operation.Transaction is { } inner) nested.Add(Read(inner, ref rest));
        return new TransactionPath(succeeded, nested);
    }
}
