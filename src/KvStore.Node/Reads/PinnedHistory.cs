using KvStore.Node.Replicas;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Reads;

/// <summary>
/// The keys, history and leases of an etcd keyspace at one position in the log. Compaction frees none of the history
/// until this object is disposed. Not thread-safe.
/// </summary>
public sealed class PinnedHistory : IDisposable
{
    private readonly GroupReplica _replica;
    private readonly RangeSnapshot _snapshot;

    /// <summary>Runs on the apply worker, so that the leases match the keys.</summary>
    internal PinnedHistory(GroupReplica replica, OwnedRange owned, LeaseTable leases)
    {
        (_replica, _snapshot) = (replica, owned.Store.Snapshot(history: SnapshotHistory.All));
        Oldest = new Revision(Math.Max(owned.RequestedCompaction.Value, _snapshot.Description.CompactRevision.Value));
        var keyspace = owned.Descriptor.Keyspace;
        Leases =
        [
            // Include the keyspace's own leases, and any other lease that one of its keys is attached to. The native
            // API can attach these keys to leases that do not belong to the keyspace.
            .. leases.All.Where(lease => (lease.Keyspace == keyspace && lease.Phase == LeasePhase.Live)
                    || lease.Keys.Any(key => key.Keyspace == keyspace))
                .Select(lease =>
                    (lease.Id, TimeSpan.FromMicroseconds(lease.Phase == LeasePhase.Live ? lease.TimeToLive : 0))),
        ];
    }

    public Revision Revision => _snapshot.Revision;

    /// <summary>The oldest revision that clients can read, or zero if nothing has been compacted.</summary>
    public Revision Oldest { get; }

    /// <summary>
    /// The leases with their granted TTLs. The TTL is zero if the lease has ended but still has keys, or belongs to
    /// another group.
    /// </summary>
    public IReadOnlyList<(LeaseId Id, TimeSpan TimeToLive)> Leases { get; }

    /// <inheritdoc cref="RangeSnapshot.Records"/>
    /// <exception cref="NodeException">The replica can no longer be read.</exception>
    public IEnumerable<(RecordId Id, byte[] Record)> Records()
    {
        using var records = _snapshot.Records(Revision.Zero).GetEnumerator();
        while (true)
        {
            try
            {
                if (!records.MoveNext()) yield break;
            }
            catch (Exception failure) when (ReadFailures.Translate(_replica, failure) is { } error)
            {
                throw new NodeException(error);
            }
            yield return records.Current;
        }
    }

    public void Dispose() => _snapshot.Dispose();
}
