using System.Buffers;
using KvStore.Protocol.V1;
using KvStore.Server.Batches;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Entries;

namespace KvStore.Server.Session;

/// <summary>
/// Gives each transaction across ranges a batch of its own. Such a transaction takes several rounds and has its own
/// outcome, so the other operations that a client has sent with it must neither wait for it nor fail with it.
/// </summary>
internal static class BatchSplit
{
    private const uint OperationTag = Batch.OperationsFieldNumber << 3 | WireReader.LengthDelimited;
    private const uint TransactionTag = Operation.TransactionFieldNumber << 3 | WireReader.LengthDelimited;
    private const uint AcrossRangesTag = TransactionRequest.AcrossRangesFieldNumber << 3 | WireReader.Varint;

    /// <summary>
    /// Returns the batches that replace <paramref name="batch"/>, or null if it needs no split. The operations that are
    /// not transactions across ranges stay together and in order.
    /// </summary>
    public static List<ReadOnlyMemory<byte>>? Of(ReadOnlySpan<byte> batch, in BatchHeader header)
    {
        if (header.Count == 1 || !header.HasTransactions) return null;
        foreach (var operation in new RepeatedFieldEnumerator(batch, OperationTag))
            if (IsAcrossRanges(operation)) return Split(batch, IsAcrossRanges);
        return null;
    }

    /// <summary>
    /// Puts every operation into its own batch, in order. A node with a nearly full disk refuses a whole batch if it
    /// stores any value, and would otherwise refuse the deletions that a client sent together with puts.
    /// </summary>
    public static List<ReadOnlyMemory<byte>> Singly(ReadOnlySpan<byte> batch) => Split(batch, static _ => true);

    private static List<ReadOnlyMemory<byte>> Split(ReadOnlySpan<byte> batch, Func<ReadOnlySpan<byte>, bool> isAlone)
    {
        var (head, others, alone) = (new ArrayBufferWriter<byte>(), new List<Range>(), new List<Range>());
        var reader = new WireReader(batch);
        for (var start = 0; reader.TryReadTag(out var tag); start = reader.Position)
        {
            if (tag == OperationTag)
            {
                var list = isAlone(reader.ReadBytes()) ? alone : others;
                list.Add(start..reader.Position);
                continue;
            }
            reader.Skip(tag);
            head.Write(batch[start..reader.Position]);
        }

        var batches = new List<ReadOnlyMemory<byte>>(alone.Count + 1);
        if (others.Count > 0)
        {
            var rest = new ArrayBufferWriter<byte>(batch.Length);
            rest.Write(head.WrittenSpan);
            foreach (var field in others) rest.Write(batch[field]);
            batches.Add(rest.WrittenMemory);
        }
        foreach (var field in alone) batches.Add((byte[])[.. head.WrittenSpan, .. batch[field]]);
        return batches;
    }

    private static bool IsAcrossRanges(ReadOnlySpan<byte> operation)
    {
        foreach (var transaction in new RepeatedFieldEnumerator(operation, TransactionTag))
        {
            var reader = new WireReader(transaction);
            while (reader.TryReadTag(out var tag))
            {
                if (tag != AcrossRangesTag) reader.Skip(tag);
                else if (reader.ReadVarint() != 0) return true;
            }
        }
        return false;
    }
}
