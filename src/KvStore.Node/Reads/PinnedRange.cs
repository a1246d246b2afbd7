using KvStore.Node.Replicas;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Reads;

/// <summary>
/// The keys of one range as they were at one revision, for as long as its owner takes to read them: what is written
/// meanwhile does not drop what they were. For one caller at a time.
/// </summary>
public sealed class PinnedRange : IDisposable
{
    private readonly GroupReplica _replica;
    private readonly RangeSnapshot _snapshot;

    internal PinnedRange(GroupReplica replica, OwnedRange owned, Revision? at)
    {
        // A backup takes a new snapshot after this error, whereas a future revision would stop it.
        if (at > owned.Store.Revision && at <= owned.DiscardedRevision)
            throw new CompactedException(at.Value, owned.DiscardedRevision);
        (_replica, _snapshot) = (replica, owned.Store.Snapshot(at));
        (Keys, Bytes) = (owned.Store.Keys, owned.Store.Bytes);
        DiscardedRevision = owned.DiscardedRevision;
    }

    public Revision Revision => _snapshot.Revision;

    /// <inheritdoc cref="OwnedRange.DiscardedRevision"/>
    public Revision DiscardedRevision { get; }

    /// <summary>Keys that the range holds now.</summary>
    public long Keys { get; }

    /// <summary>Bytes of its keys and values now.</summary>
    public long Bytes { get; }

    /// <summary>
    /// The first keys of an interval (an empty end: to the end of the range), and whether there are more.
    /// </summary>
    /// <exception cref="NodeException">Why it cannot be gone on with here.</exception>
    public async ValueTask<(List<KeyValue> Values, bool More)> ReadAsync(ReadOnlyMemory<byte> start,
        ReadOnlyMemory<byte> end, int limit, long bytesMax)
    {
        try
        {
            return await _snapshot.ReadPageAsync(start, end, ScanOrder.Ascending, ScanContent.KeysAndValues, limit,
                bytesMax);
        }
        catch (Exception failure) when (ReadPath.Translate(_replica, failure) is { } error)
        {
            throw new NodeException(error);
        }
    }

    public void Dispose() => _snapshot.Dispose();
}
