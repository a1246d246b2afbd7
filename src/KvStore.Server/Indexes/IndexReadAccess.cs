using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Indexes;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Guards;
using KvStore.Server.Requests;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Indexes;

/// <summary>
/// Decides which indexes and views a caller reads. A caller needs permission to read the prefix of all records that a
/// call can select. The decision never depends on stored records, so it does not reveal whether a tenant exists.
/// </summary>
internal sealed class IndexReadAccess(KvNode node, AccessGate gate)
{
    /// <summary>
    /// Binds a query to a ready index. The permission is checked against that index, because it may have replaced the
    /// one with which the call was admitted.
    /// </summary>
    /// <exception cref="NodeException">The caller is refused, or the index is missing or not ready.</exception>
    public async ValueTask<IndexQuery> BindAsync(IndexQuery query, string keyspace, RequestContext context,
        MonotonicTime deadline)
    {
        QueryValue? firstValue = query.Filter.Equal is [var first, ..] ? first : null;
        if (IndexTarget.Find(node.Map!, query.Index) is { Index.State: IndexState.Ready } known
            && RefusalOf(known) is null)
            return known.Bind(query);

        // Only a confirmed map can refuse a call.
        var confirmed = await node.Indexes.ConfirmMapAsync(query.Index, deadline).ConfigureAwait(false);
        if (IndexTarget.Find(confirmed.Map, query.Index) is not { } target)
            throw new NodeException(
                DenialOf(context, keyspace, query.Index.Prefix) ?? confirmed.MissingIndex(query.Index));
        if (RefusalOf(target) is { } refusal) throw new NodeException(refusal);

        var detail = ReadsAllTenants(target) ? FailureDetail.Cause : FailureDetail.None;
        IndexOperations.RequireReady(query.Index, target.Index, detail);
        return target.Bind(query);

        bool ReadsAllTenants(IndexTarget found) =>
            found.Tenant is null && DenialOf(context, keyspace, found.Prefix) is null;

        NodeError? RefusalOf(IndexTarget found) =>
            ReadsAllTenants(found) ? null : DenialOf(context, keyspace, found.RecordPrefixOf(firstValue));
    }

    /// <summary>
    /// Returns what a list shows of an index. A prefix that names a tenant selects that tenant's view. A caller who may
    /// not read the whole index gets the views of the tenants that its permissions name.
    /// </summary>
    /// <param name="index">The index.</param>
    /// <param name="prefix">The bytes with which the prefixes in the list start.</param>
    /// <param name="map">The map that has the index.</param>
    /// <param name="context">The call.</param>
    public IEnumerable<IndexTarget> List(IndexDescriptor index, ByteString prefix, ClusterMap map,
        RequestContext context)
    {
        var name = IndexName.Of(index.Definition);
        var keyspace = map.Find(name.Keyspace)?.Name ?? "";
        if (IsListed(name.Prefix)) return [new IndexTarget(index, name.Prefix, Tenant: null)];

        var permitted = gate.IsGuarding
            ? Authorizer.PermissionsOf(gate.LastUsers, context.Caller)?.Readable(keyspace) ?? [] : [];
        return permitted.Select(keys => keys.Start).Prepend(prefix.Memory)
            .Select(key => IndexTarget.ViewAt(index, key.Span)).OfType<IndexTarget>().DistinctBy(view => view.Prefix)
            .Where(view => IsListed(view.Prefix) && !IsHidden(view));

        bool IsListed(ByteString records) =>
            records.Span.StartsWith(prefix.Span) && DenialOf(context, keyspace, records) is null;

        bool IsHidden(IndexTarget view) => IndexTarget.Find(map, name with { Prefix = view.Prefix })?.Index != index;
    }

    private NodeError? DenialOf(RequestContext context, string keyspace, ByteString prefix)
    {
        if (!gate.IsGuarding) return null;
        var access = new AccessRequest(context.MethodName, Scope.Keys);
        new KeyAccessBuilder(access, keyspace).Prefix("query", KeyPermissions.Read, prefix);
        return Authorizer.PermissionRefusal(gate.LastUsers, context.Caller, access);
    }
}
