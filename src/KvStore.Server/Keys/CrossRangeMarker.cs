using System.Buffers;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Transactions;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;
using Transaction = KvStore.StateMachine.Protos.Commands.Transaction;

namespace KvStore.Server.Keys;

/// <summary>
/// Sets <c>across_ranges</c> on transactions that span ranges although the client did not set that field. This applies
/// to keys under a prefix that was spread over several ranges (<c>kvctl range spread</c>), and to keyspaces that can be
/// split at any key. A transaction within one range is left unchanged.
/// </summary>
/// <remarks>
/// The bounds of a range id never change, so apply agrees with the decision of this class. A retry after a split may
/// carry the field although the first attempt did not, and both find the same result in the client session.
/// </remarks>
internal static class CrossRangeMarker
{
    private const uint OperationTag = Batch.OperationsFieldNumber << 3 | WireReader.LengthDelimited;
    private const uint TransactionTag = Operation.TransactionFieldNumber << 3 | WireReader.LengthDelimited;
    private const byte AcrossRangesTag = TransactionRequest.AcrossRangesFieldNumber << 3 | (byte)WireReader.Varint;

    private delegate byte[] Rewrite(ReadOnlySpan<byte> field);

    /// <summary>Returns the serialized batch with the field set where it is needed.</summary>
    /// <param name="batch">A batch that is not validated yet. Any errors in it are left for the validator to
    /// report.</param>
    /// <param name="range">The range of the batch's route. A range id never changes its bounds.</param>
    public static ReadOnlyMemory<byte> Mark(ReadOnlyMemory<byte> batch, RangeDescriptor range)
    {
        if (!CrossRangeAccessCheck.CanCrossImplicitly(range) || !HasCrossing(batch.Span, range)) return batch;
        return Replace(batch.Span, OperationTag, operation => Replace(operation, TransactionTag,
            transaction => Crosses(transaction, range) ? [.. transaction, AcrossRangesTag, 1] : [.. transaction]));
    }

    /// <summary>Sets the field in a batch of one valid transaction, without parsing the transaction again.</summary>
    public static ValidatedCommands Mark(in ValidatedCommands batch, RangeDescriptor range)
    {
        if (batch.AcrossRanges || !CrossRangeAccessCheck.CanCrossImplicitly(range)) return batch;
        var transaction = batch.ReadTransaction();
        if (!CrossRangeAccessCheck.CrossesImplicitly(transaction, range)) return batch;
        transaction.AcrossRanges = true;
        return batch with
        {
            AcrossRanges = true,
            Bytes = Replace(batch.Bytes.Span, OperationTag,
                operation => Replace(operation, TransactionTag, bytes => [.. bytes, AcrossRangesTag, 1])),
        };
    }

    private static bool HasCrossing(ReadOnlySpan<byte> batch, RangeDescriptor range)
    {
        foreach (var operation in new RepeatedFieldEnumerator(batch, OperationTag))
        {
            foreach (var transaction in new RepeatedFieldEnumerator(operation, TransactionTag))
                if (Crosses(transaction, range)) return true;
        }
        return false;
    }

    private static bool Crosses(ReadOnlySpan<byte> transaction, RangeDescriptor range)
    {
        try
        {
            TransactionFields.Check(transaction);
            return CrossRangeAccessCheck.CrossesImplicitly(Transaction.Parser.ParseFrom(transaction), range);
        }
        catch (TransactionRefusedException)
        {
            // The validator finds the same fault, and reports it with the position of the operation.
            return false;
        }
    }

    /// <summary>Copies a message, and rewrites the content of each field with the given tag.</summary>
    private static byte[] Replace(ReadOnlySpan<byte> message, uint fieldTag, Rewrite rewrite)
    {
        var copy = new ArrayBufferWriter<byte>(message.Length + 16);
        var reader = new WireReader(message);
        for (var start = 0; reader.TryReadTag(out var tag); start = reader.Position)
        {
            if (tag != fieldTag)
            {
                reader.Skip(tag);
                if (!reader.Malformed) copy.Write(message[start..reader.Position]);
                continue;
            }
            var content = rewrite(reader.ReadBytes());
            Varints.Write(copy, tag);
            Varints.Write(copy, (uint)content.Length);
            copy.Write(content);
        }
        return reader.Malformed ? message.ToArray() : copy.WrittenSpan.ToArray();
    }
}
