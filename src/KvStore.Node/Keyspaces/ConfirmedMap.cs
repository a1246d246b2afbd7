using KvStore.Node.Calls;
using KvStore.Node.Indexes;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Keyspaces;

/// <summary>
/// A cluster map that includes every change that was complete before the call began. A cached map may route a call,
/// but a denial, a complete list and a change by name need this type, which only a <see cref="Reader"/> can create.
/// </summary>
internal sealed class ConfirmedMap
{
    private ConfirmedMap(ClusterMap map) => Map = map;

    public ClusterMap Map { get; }

    /// <summary>All keyspaces, including those that are being dropped. Indexes are not keyspaces to a client.</summary>
    public IEnumerable<KeyspaceDescriptor> Keyspaces => Map.Keyspaces.Where(keyspace => !keyspace.Id.IsIndex);

    public KeyspaceDescriptor? FindKeyspace(string name) => Keyspaces.FirstOrDefault(each => each.Name == name);

    /// <exception cref="NodeException">The keyspace does not exist.</exception>
    public KeyspaceDescriptor RequireKeyspace(string name) => FindKeyspace(name)
        ?? throw new NodeException(NodeErrorCode.NotFound,
            $"there is no keyspace '{name}'; kvctl keyspace list shows the keyspaces");

    /// <exception cref="NodeException">The index does not exist.</exception>
    public IndexDescriptor RequireIndex(IndexName name) =>
        name.FindIn(Map) ?? throw new NodeException(MissingIndex(name));

    /// <summary>Returns the error for a name under which this map has no index.</summary>
    public NodeError MissingIndex(IndexName name)
    {
        var message = IndexTarget.Find(Map, name) switch
        {
            not { Tenant: not null } => $"there is no index {name}; kvctl index list shows the indexes",
            var view => $"the index {name} is one tenant's view, which can only be queried; use the per-tenant index "
                + $"{IndexName.Of(view.Index.Definition)} instead",
        };
        return new NodeError(NodeErrorCode.NotFound, message)
        {
            Reason = NodeErrorReason.IndexNotFound,
            Index = name.Name.Length <= IndexLimits.NameLengthMax ? name.Name : null,
        };
    }

    /// <summary>Returns the final form of one of the <see cref="PendingDenials"/>.</summary>
    /// <param name="pending">The error of an attempt that began after this map was read.</param>
    public NodeException Deny(NodeError pending)
    {
        Invariant.That(pending.PendingDenial is not null, $"map {Map.Revision} can confirm only a pending denial");
        return new(pending with
        {
            Code = NodeErrorCode.NotFound,
            Message = pending.PendingDenial!,
            PendingDenial = null,
        });
    }

    /// <summary>Reads confirmed maps, which needs a quorum of the meta group. Thread-safe.</summary>
    internal sealed class Reader(ReplicaRegistry replicas, GroupCalls calls, HandOffWaits waits, ITimeSource time)
    {
        private static readonly TimeSpan BriefTimeout = TimeSpan.FromSeconds(1.5);

        private static readonly NodeError OutdatedMap =
            new(NodeErrorCode.Unavailable, "this node has not received the new cluster map in time");

        /// <summary>Returns a map with every change that was acknowledged before the call.</summary>
        /// <exception cref="NodeException">The meta group did not answer.</exception>
        public async Task<ConfirmedMap> ReadAsync(MonotonicTime deadline)
        {
            var answer = await CallTasks.AskAsync(completed => calls.ReadMapRevision(deadline, completed));
            return await waits.WaitAsync(() => replicas.View.Map?.Revision >= answer.Revision.Value, deadline)
                ? new(replicas.View.Map!) : throw new NodeException(OutdatedMap);
        }

        /// <summary>Reads the map for a change, and gives up early enough for another node to be tried.</summary>
        /// <exception cref="NodeException">The map has not arrived in time.</exception>
        public async Task<ConfirmedMap> ReadBrieflyAsync()
        {
            try
            {
                return await ReadAsync(time.Now + BriefTimeout);
            }
            catch (NodeException e) when (e.Error.Code == NodeErrorCode.DeadlineExceeded)
            {
                throw new NodeException(OutdatedMap);
            }
        }

        /// <summary>Reads the map to repeat a call after one of the <see cref="PendingDenials"/>.</summary>
        /// <exception cref="NodeException">The meta group did not answer, so the node is unavailable.</exception>
        public async Task<ConfirmedMap> ReadForAsync(NodeError pending, TimeSpan limit)
        {
            try
            {
                return await ReadAsync(time.Now + limit);
            }
            catch (NodeException e)
            {
                throw new NodeException(new NodeError(NodeErrorCode.Unavailable,
                    $"{pending.Message}, and the meta group cannot confirm that: {e.Message}")
                {
                    Reason = e.Error.Reason == NodeErrorReason.Isolated ? e.Error.Reason : NodeErrorReason.Other,
                });
            }
        }
    }
}
