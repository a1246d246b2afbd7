using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Writes;

/// <summary>
/// Reads the records of a background transaction before a leader proposes it. Expiry and index builds are often the
/// first to read an old record, and apply would stop every replica if none had an intact copy.
/// </summary>
internal static class ValueProbe
{
    /// <summary>
    /// Makes the replica notice all corrupt records. <see cref="LostKeyAdmission"/> then decides whether the
    /// transaction needs one.
    /// </summary>
    /// <exception cref="NodeException">The range cannot be read on this node.</exception>
    public static async Task ReportCorruptionAsync(ReadPath reads, RangeRoute route, Transaction transaction)
    {
        var unread = await reads.ReadRangeAsync(route, ReadConsistency.Stale, TimeSpan.Zero, transaction,
            static (owned, transaction) => ValueTask.FromResult(KeysOf(owned, transaction)), CancellationToken.None);
        while (unread.Count > 0)
        {
            try
            {
                await reads.ReadRangeAsync(
                    route, ReadConsistency.Stale, TimeSpan.Zero, unread, ReadAllAsync, CancellationToken.None);
            }
            catch (NodeException failure) when (ReadFailures.NamesUnreadableKey(failure.Error))
            {
                // The failed read has reported its record, but the transaction may need only a later corrupt one.
                continue;
            }
        }
    }

    private static async ValueTask<bool> ReadAllAsync(OwnedRange owned, Queue<ReadOnlyMemory<byte>> unread)
    {
        while (unread.TryDequeue(out var key)) await owned.Store.GetAsync(key, at: null);
        return true;
    }

    private static Queue<ReadOnlyMemory<byte>> KeysOf(OwnedRange owned, Transaction transaction) => new(
        AccessedKeys.AllOf(transaction).DistinctBy(keys => (keys.Key, keys.End))
            .SelectMany(keys => KeysOf(owned, keys)));

    private static List<ReadOnlyMemory<byte>> KeysOf(OwnedRange owned, AccessedKeys keys)
    {
        if (keys.End is null) return owned.Descriptor.Contains(keys.Key.Span) ? [keys.Key.Memory] : [];

        var bounds = keys.Bounds.Within(owned.Descriptor.Keys);
        if (bounds.IsEmpty) return [];

        using var snapshot = owned.Store.Snapshot();
        return [.. snapshot.Scan(bounds.Start, bounds.End, content: ScanContent.KeysOnly).Select(found => found.Key)];
    }
}
