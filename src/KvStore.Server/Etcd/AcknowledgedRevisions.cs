using System.Collections.Concurrent;
using KvStore.Etcd.V3;
using KvStore.Etcd.V3.Locking;
using KvStore.Node;
using KvStore.Server.Requests;
using KvStore.StateMachine;
using KvStore.StateMachine.Ranges;

namespace KvStore.Server.Etcd;

/// <summary>
/// Remembers the newest revision and compaction that this node has acknowledged in each keyspace. An etcd member
/// applies a change before it responds, so its clients read their own writes even with <c>serializable</c>. A node
/// responds as soon as the leader has applied the change, so its later answers must account for it. Thread-safe.
/// </summary>
internal sealed class AcknowledgedRevisions(KvNode node)
{
    private readonly ConcurrentDictionary<KeyspaceId, Newest> _keyspaces = [];

    /// <summary>Call this before the response is sent.</summary>
    /// <param name="relayedAt">For a relayed call, the result of <see cref="RevisionOf"/> before it was sent.</param>
    public void Record(EtcdKeyspace keyspace, object? request, object? response, long relayedAt = 0)
    {
        var header = response switch
        {
            RangeResponse range => range.Header,
            PutResponse put => put.Header,
            DeleteRangeResponse delete => delete.Header,
            TxnResponse transaction => transaction.Header,
            CompactionResponse compaction => compaction.Header,
            LeaseRevokeResponse revocation => revocation.Header,
            UnlockResponse unlock => unlock.Header,
            ResignResponse resignation => resignation.Header,
            WatchResponse watch => watch.Header,
            _ => null,
        };
        if (header is null) return;
        // Without a replica, only an older answer of the leader reveals that a migration has restarted the revisions.
        if (header.Revision < relayedAt) _keyspaces.TryRemove(keyspace.Range.Keyspace, out _);
        var newest = NewestOf(keyspace, LocalRangeOf(keyspace));
        Raise(ref newest.Revision, header.Revision);
        if (request is CompactionRequest compact) Raise(ref newest.Compaction, compact.Revision);
    }

    /// <summary>Returns the newest revision that this node has applied or acknowledged.</summary>
    public long RevisionOf(EtcdKeyspace keyspace)
    {
        var local = LocalRangeOf(keyspace);
        var applied = (long)(local?.Store.Revision.Value ?? 1);
        return Math.Max(applied, Volatile.Read(ref NewestOf(keyspace, local).Revision));
    }

    /// <summary>
    /// Whether this node's replica has applied everything that the caller's node has acknowledged, so that it may
    /// serve a serializable read by itself. It cannot know what a relaying node has acknowledged. What this node
    /// acknowledged before its start is known to be applied only once the replica has caught up. A standby has
    /// acknowledged no write, and would refuse a read that is not serializable.
    /// </summary>
    public bool AreApplied(EtcdKeyspace keyspace, RequestContext context)
    {
        if (LocalRangeOf(keyspace) is not { } local) return false;
        var mayLackWrites = context.IsForwarded || !node.HasCaughtUp(keyspace.Group);
        if (mayLackWrites && local.Role is not { FollowsBackup: true }) return false;

        var newest = NewestOf(keyspace, local);
        return (long)local.Store.Revision.Value >= Volatile.Read(ref newest.Revision)
            && (long)local.RequestedCompaction.Value >= Volatile.Read(ref newest.Compaction);
    }

    private static void Raise(ref long field, long value)
    {
        for (var seen = Volatile.Read(ref field); seen < value;)
            seen = Interlocked.CompareExchange(ref field, value, seen);
    }

    private OwnedRange? LocalRangeOf(EtcdKeyspace keyspace)
    {
        try
        {
            return node.RunsReplica(keyspace.Group) ? node.Reads.Applied(keyspace.Group).Find(keyspace.Range.Id) : null;
        }
        catch (NodeException)
        {
            // The replica is switching to a snapshot or has just stopped, which must not fail a completed write.
            return null;
        }
    }

    private Newest NewestOf(EtcdKeyspace keyspace, OwnedRange? local)
    {
        var (id, discarded) = (keyspace.Range.Keyspace, local?.DiscardedRevision.Value ?? 0);
        // A migration from etcd restarts the revisions, after which the earlier ones have no meaning.
        if (_keyspaces.TryGetValue(id, out var newest) && newest.Discarded >= discarded) return newest;
        foreach (var dropped in _keyspaces.Keys.Where(known => node.Map?.Find(known) is null))
            _keyspaces.TryRemove(dropped, out _);
        return _keyspaces.AddOrUpdate(id, static (_, discarded) => new(discarded),
            static (_, known, discarded) => known.Discarded >= discarded ? known : new(discarded), discarded);
    }

    /// <param name="discarded">The range's <see cref="OwnedRange.DiscardedRevision"/>.</param>
    private sealed class Newest(ulong discarded)
    {
        public readonly ulong Discarded = discarded;
        public long Revision, Compaction;
    }
}
