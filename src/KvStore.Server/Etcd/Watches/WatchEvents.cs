using Google.Protobuf;
using KvStore.Etcd.V3;
using KvStore.Node.Watches;

namespace KvStore.Server.Etcd.Watches;

/// <summary>Packs the events of a batch into responses.</summary>
internal static class WatchEvents
{
    /// <summary>A response exceeds this size only to keep a revision or an event whole.</summary>
    private const int BytesMax = 1 << 20;
    private const int EntryOverheadBytes = 64;

    /// <summary>
    /// Yields each response with the revision for its header. The events of one revision are split across responses
    /// only if the watch allows fragments.
    /// </summary>
    /// <param name="previousFrom">The first revision whose events include the previous value.</param>
    public static IEnumerable<(WatchResponse Response, long Revision)> Pack(WatchBatch batch, EtcdWatch watch,
        long previousFrom)
    {
        var response = new WatchResponse { WatchId = watch.Id };
        long bytes = 0, last = 0;
        foreach (var change in batch.Events)
        {
            var revision = (long)change.Revision.Value;
            // Events are shared between watches, so they may carry a previous entry that this watch did not request. An
            // event that creates a key has no previous entry, even if the same transaction deleted the key earlier.
            var isCreation = change.Current.Create == change.Revision;
            var previous = revision >= previousFrom && !isCreation ? change.Previous : null;
            var size = SizeOf(change.Current) + (previous is null ? 0 : SizeOf(previous.Value));
            if (bytes > 0 && bytes + size > BytesMax && (revision != last || watch.Request.Fragment))
            {
                response.Fragment = revision == last;
                yield return (response, last);
                (response, bytes) = (new WatchResponse { WatchId = watch.Id }, 0);
            }
            response.Events.Add(new Event
            {
                Type = change.Current.Deleted ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
                Kv = ToEtcd(change.Current),
                PrevKv = previous is null ? null : ToEtcd(previous.Value),
            });
            (bytes, last) = (bytes + size, revision);
        }
        yield return (response, (long)batch.Revision.Value);
    }

    private static int SizeOf(in Storage.Engine.KeyValue entry) =>
        EntryOverheadBytes + entry.Key.Length + entry.Value.Length;

    private static KeyValue ToEtcd(in Storage.Engine.KeyValue entry) => new()
    {
        Key = UnsafeByteOperations.UnsafeWrap(entry.Key), Value = UnsafeByteOperations.UnsafeWrap(entry.Value),
        CreateRevision = (long)entry.Create.Value, ModRevision = (long)entry.Modified.Value,
        Version = (long)entry.Version, Lease = (long)entry.Lease,
    };
}
