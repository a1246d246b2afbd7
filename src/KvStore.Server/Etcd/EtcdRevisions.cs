using KvStore.Node;
using KvStore.Node.Reads;
using KvStore.Node.Time;
using KvStore.Server.Requests;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Server.Etcd;

/// <summary>Reads the revisions of a keyspace from this node's replica. It checks no permissions.</summary>
internal sealed class EtcdRevisions(KvNode node, ITimeSource time)
{
    /// <summary>Returns a revision that includes every write that was acknowledged before the call.</summary>
    /// <exception cref="NodeException">This node has no replica, or cannot reach the leader.</exception>
    public ValueTask<long> ReadAsync(EtcdKeyspace keyspace, CancellationToken cancellationToken) =>
        node.Reads.ReadRangeAsync(keyspace.Route, ReadConsistency.Follower, TimeSpan.Zero, 0,
            static (owned, _) => ValueTask.FromResult((long)owned.ForClients().Store.Revision.Value),
            cancellationToken);

    /// <exception cref="NodeException">The keyspace is being migrated, or the cluster is outdated.</exception>
    public async ValueTask RequireOpenAsync(EtcdKeyspace keyspace, RequestContext context)
    {
        await node.Standby.RequireCurrentAsync(CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        if (node.RunsReplica(keyspace.Group)) node.Reads.Applied(keyspace.Group).Find(keyspace.Range.Id)?.ForClients();
    }

    public bool HasReplica(EtcdKeyspace keyspace) => node.RunsReplica(keyspace.Group);

    /// <exception cref="NodeException">This node has no replica.</exception>
    public RangeReader StoreOf(EtcdKeyspace keyspace) => RangeOf(keyspace).Store;

    /// <summary>Returns the revision of the newest <c>Compact</c> call that this node has applied.</summary>
    /// <exception cref="NodeException">This node has no replica.</exception>
    public long Compacted(EtcdKeyspace keyspace) => (long)RangeOf(keyspace).RequestedCompaction.Value;

    private OwnedRange RangeOf(EtcdKeyspace keyspace) =>
        node.Reads.Applied(keyspace.Group).Find(keyspace.Range.Id)
        ?? throw new NodeException(NodeErrorCode.Unavailable,
            $"this node does not hold the keyspace '{keyspace.Name}' at the moment");
}
