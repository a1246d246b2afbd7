using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Sessions;

/// <summary>
/// Makes the large results of named sessions small, and restores them for a retry (docs/internals/formats/state.md).
/// The values in a result are copies of records, so a digest is enough to find them again and to prove that they are
/// the same. A retry therefore gets either exactly the first result or an error, and is never executed again.
/// </summary>
internal static class LargeResults
{
    /// <summary>The size above which a result is large. It must never change, because replicas must agree.</summary>
    public const int SmallBytesMax = 1024;

    private const int DigestBytes = SHA256.HashSizeInBytes;

    private static readonly byte[] DiscardedReason =
        RefusalEncoding.Encode(new(RefusalCode.ResultDiscarded), ClusterFeature.SmallStoredResults.Version);

    /// <summary>Returns the size of a result's content if it is large, and otherwise 0.</summary>
    public static long BytesOf(in CommandResult result) =>
        result.ContentBytes is > SmallBytesMax and var bytes ? bytes : 0;

    /// <summary>Replaces the values of a transaction's result by digests, or discards the result.</summary>
    public static CommandResult Shrink(in CommandResult result)
    {
        if (result is not { Status: CommandStatus.Ok, Response: { } bytes }) return Discard(result);
        var response = TransactionResponse.Parser.ParseFrom(bytes);
        // Each value leaves a digest, so there is no point in hashing more values than fit into a small result.
        var digestsLeft = SmallBytesMax / DigestBytes;
        return TryReplaceValues(response, (_, value) => digestsLeft-- > 0 ? DigestOf(value.Span) : null)
            && response.CalculateSize() <= SmallBytesMax
            ? result with { Response = response.ToByteArray(), HasDigests = true } : Discard(result);
    }

    /// <summary>Returns the original of a result with digests, or an error if the range lacks a value.</summary>
    public static CommandResult Restore(in CommandResult result, HostedRange range)
    {
        var (response, revision) = (TransactionResponse.Parser.ParseFrom(result.Response), result.Revision);
        return TryReplaceValues(response, (key, digest) => Find(range, key, revision, digest))
            ? result with { Response = response.ToByteArray(), HasDigests = false } : Discard(result);
    }

    private static CommandResult Discard(in CommandResult result) =>
        new(CommandStatus.SessionExpired, result.Revision) { Response = DiscardedReason };

    private static ByteString DigestOf(ReadOnlySpan<byte> value) =>
        UnsafeByteOperations.UnsafeWrap(SHA256.HashData(value));

    /// <summary>Looks for a value right after the transaction, right before it, and in the current state.</summary>
    private static ByteString? Find(HostedRange range, ByteString key, Revision revision, ByteString digest)
    {
        if (!range.Descriptor.Contains(key.Span)) return null;
        var keys = KeyBounds.Single(key.Span);
        var before = new Revision(Math.Max(revision.Value, 1) - 1);
        Revision[] candidates =
            [range.StoredRevision(keys, revision), range.StoredRevision(keys, before), range.Revision];
        foreach (var at in candidates.Distinct().Where(at => at >= range.OldestRevision && at <= range.Revision))
        {
            using var snapshot = range.Store.SnapshotWritten(at);
            foreach (var found in snapshot.Scan(keys.Start, keys.End, ScanOrder.Ascending, ScanContent.KeysAndValues))
                if (DigestOf(found.Value.Span) == digest) return UnsafeByteOperations.UnsafeWrap(found.Value);
        }
        return null;
    }

    /// <summary>Replaces every value that is at least as long as a digest, until the callback returns null.</summary>
    private static bool TryReplaceValues(TransactionResponse response,
        Func<ByteString, ByteString, ByteString?> replace)
    {
        foreach (var result in response.Results)
        {
            if (result.Transaction is { } nested && !TryReplaceValues(nested, replace)) return false;
            if (result.Put?.Update is { Value.Length: >= DigestBytes } update)
            {
                if (replace(update.Key, update.Value) is not { } value) return false;
                update.Value = value;
            }
            foreach (var entry in result.Get?.Kvs ?? result.Delete?.Previous
                ?? (result.Put?.Previous is { } previous ? [previous] : []))
            {
                if (entry.Value.Length < DigestBytes) continue;
                if (replace(entry.Key, entry.Value) is not { } value) return false;
                entry.Value = value;
            }
        }
        return true;
    }
}
