using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// Decides when a leader may append its next entry. A few uncommitted entries are always allowed. On a high-latency
/// link, the leader would send those few in a burst, and later proposals would wait for most of a round trip. Further
/// entries are therefore allowed at fixed intervals. Their total size is limited, because data queued on a slow link
/// also delays heartbeats.
/// </summary>
internal sealed class ProposalWindow(RoundTrips roundTrips, int entryBytesMax)
{
    /// <summary>
    /// The number of entries that may always be in flight. It is high enough to overlap replication with the next sync,
    /// and low enough that batches grow under load.
    /// </summary>
    private const int UnspacedEntries = 4;

    /// <summary>The bytes that Raft keeps in flight to one follower.</summary>
    private const long BytesMax = 16 << 20;

    private long _bytesInFlight;
    private long _bytesProven;
    private MonotonicTime _appendedAt;

    /// <summary>Returns the earliest time for the next entry, or null if it must wait for a commit.</summary>
    public MonotonicTime? NextEntryAt(int entriesInFlight, long bytesInFlight, MonotonicTime now)
    {
        if (entriesInFlight < UnspacedEntries) return now;
        var bytesAllowed = Math.Max((long)UnspacedEntries * entryBytesMax, Math.Min(2 * _bytesProven, BytesMax));
        return entriesInFlight < UnspacedEntries + roundTrips.Overlap && bytesInFlight < bytesAllowed
            ? _appendedAt + RoundTrips.Spacing : null;
    }

    public void Appended(long bytesInFlight, MonotonicTime now) => (_bytesInFlight, _appendedAt) = (bytesInFlight, now);

    /// <summary>
    /// Records the commit latency of an entry. A latency below two round trips shows that the link can carry the bytes
    /// that are in flight, so the window may grow to twice that amount.
    /// </summary>
    public void Committed(TimeSpan latency) => _bytesProven = latency < 2 * roundTrips.Distance ? _bytesInFlight : 0;
}
