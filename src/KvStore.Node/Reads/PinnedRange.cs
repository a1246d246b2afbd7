using KvStore.Node.Replicas;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Reads;

/// <summary>
/// A pinned snapshot of one range at one revision. Until it is disposed, later writes do not discard the versions that
/// it shows. Not thread-safe.
/// </summary>
public sealed class PinnedRange : IDisposable
{
    private readonly GroupReplica _replica;
    private readonly RangeSnapshot _snapshot;

    internal PinnedRange(GroupReplica replica, OwnedRange owned, Revision? at)
    {
        // If a migration has discarded the revision, report it as compacted, so that a backup takes a new snapshot.
        // Reporting it as a future revision would stop the backup.
        if (at > owned.Store.Revision && at <= owned.DiscardedRevision)
            throw new CompactedException(at.Value, owned.DiscardedRevision);
        (_replica, _snapshot) = (replica, owned.Store.Snapshot(at));
        (Keys, Bytes) = (owned.Store.Keys, owned.Store.Bytes);
        DiscardedRevision = owned.DiscardedRevision;
    }

    public Revision Revision => _snapshot.Revision;

    /// <inheritdoc cref="IndexBudget.ReadsInBackground"/>
    public bool ReadsInBackground => _snapshot.ReadsInBackground;

    /// <inheritdoc cref="OwnedRange.DiscardedRevision"/>
    public Revision DiscardedRevision { get; }

    /// <summary>The number of keys in the range when it was pinned.</summary>
    public long Keys { get; }

    /// <summary>The size of the range's keys and values when it was pinned.</summary>
    public long Bytes { get; }

    /// <summary>
    /// Returns the first keys of an interval, and whether there are more. An empty end means the end of the range.
    /// </summary>
    /// <exception cref="NodeException">The snapshot can no longer be read on this node.</exception>
    public async ValueTask<(List<KeyValue> Values, bool More)> ReadAsync(ReadOnlyMemory<byte> start,
        ReadOnlyMemory<byte> end, int limit, long bytesMax)
    {
        try
        {
            return await _snapshot.ReadPageAsync(start, end, ScanOrder.Ascending, ScanContent.KeysAndValues, limit,
                bytesMax);
        }
        catch (Exception failure) when (ReadFailures.Translate(_replica, failure) is { } error)
        {
            throw new NodeException(error);
        }
    }

    /// <summary>Passes each page of <see cref="RangeSnapshot.ReadByRevision"/> to <paramref name="use"/>.</summary>
    /// <remarks>The calling thread sorts the records and waits for the disk.</remarks>
    /// <exception cref="NodeException">The snapshot can no longer be read on this node.</exception>
    public async Task ReadByRevisionAsync(Revision from, ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end,
        long bytesMax, Func<List<KeyValue>, Task> use)
    {
        try
        {
            foreach (var page in _snapshot.ReadByRevision(from, start, end, bytesMax)) await use(page);
        }
        catch (Exception failure) when (ReadFailures.Translate(_replica, failure) is { } error)
        {
            throw new NodeException(error);
        }
    }

    public void Dispose() => _snapshot.Dispose();
}
