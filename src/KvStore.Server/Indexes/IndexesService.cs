using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Indexes;
using KvStore.Node.Keyspaces;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Keys;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using IndexName = KvStore.Node.Indexes.IndexName;
using ScanOrder = KvStore.Storage.Engine.ScanOrder;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Indexes;

/// <summary>
/// Implements kvstore.v1.Indexes. No call is forwarded, because the node itself asks the leaders that a call needs.
/// </summary>
internal sealed class IndexesService(KvNode node, AccessGate gate, ITimeSource time)
{
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(5);

    private readonly IndexReadAccess _access = new(node, gate);

    public Task<IndexStatus> Create(CreateIndexRequest request, RequestContext context) =>
        AnswerConfirmedAsync(request.Definition?.Index, context, async (name, deadline) =>
        {
            var definition = IndexMessages.FromProto(request.Definition!, name.Keyspace);
            var origin = !request.Restores ? IndexOrigin.New
                : request.Definition!.Enforced ? IndexOrigin.RestoredEnforced : IndexOrigin.Restored;
            await node.Indexes.CreateAsync(definition, deadline, FollowerFence.Of(context), origin)
                .ConfigureAwait(false);

            return await DescribeAsync(name, deadline, WaitUntil(request.WaitMs, context)).AfterEffect()
                .ConfigureAwait(false);
        });

    public Task<IndexStatus> Describe(DescribeIndexRequest request, RequestContext context) =>
        AnswerConfirmedAsync(request.Index, context, async (name, deadline) =>
        {
            var (map, until) = (node.Map!, WaitUntil(request.WaitMs, context));
            if (IndexTarget.Find(map, name) is not { Tenant: not null } view)
                return await DescribeAsync(name, deadline, until).ConfigureAwait(false);

            var index = await node.Indexes.DescribeAsync(IndexName.Of(view.Index.Definition), deadline, until)
                .ConfigureAwait(false);
            // The index may have been replaced meanwhile by one with other tenants.
            return IndexMessages.StatusOf(index.Definition.Equals(view.Index.Definition) ? view with { Index = index }
                : view, node.Map!);
        });

    public Task<DropIndexResponse> Drop(DropIndexRequest request, RequestContext context) =>
        AnswerConfirmedAsync(request.Index, context, async (name, deadline) =>
        {
            var existed = await node.Indexes.DropAsync(name, deadline, WaitUntil(request.WaitMs, context),
                FollowerFence.Of(context)).ConfigureAwait(false);
            if (!existed) await RefuseViewAsync(name, deadline).ConfigureAwait(false);
            return new DropIndexResponse { Existed = existed, Done = name.FindIn(node.Map) is null };
        });

    public async Task<ListIndexesResponse> List(ListIndexesRequest request, RequestContext context)
    {
        var confirmed = await node.Maps.ReadAsync(CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        var map = confirmed.Map;
        KeyspaceId? keyspace = request.AllKeyspaces ? null : RequireKeyspace(confirmed, request.Keyspace);
        var listed = IndexOperations.Current(map)
            .Where(index => keyspace is null || index.Definition.KeyspaceId == keyspace.Value.Value)
            .SelectMany(index => _access.List(index, request.Prefix, map, context))
            .Select(target => IndexMessages.StatusOf(target, map))
            .OrderBy(index => index.Definition.Index.Keyspace, StringComparer.Ordinal)
            .ThenBy(index => index.Definition.Index.Prefix.ToByteArray(), ByteOrder.Instance)
            .ThenBy(index => index.Definition.Index.Name, StringComparer.Ordinal);
        return new ListIndexesResponse { Indexes = { listed } };
    }

    public Task<QueryIndexResponse> Query(QueryIndexRequest request, RequestContext context) =>
        AnswerAsync(request.Index, context, async (name, deadline) =>
        {
            await RequireConsistencyAsync(request.Consistency, deadline).ConfigureAwait(false);
            var bound = await _access.BindAsync(IndexMessages.QueryOf(name, request.Filter, request.Transaction),
                RangeResolver.OrDefault(request.Index.Keyspace), context, deadline).ConfigureAwait(false);
            var cursors = IndexCursors.Of(bound.Index, request, bound.Filter.ImpliedTenant);
            var (position, snapshot) = SnapshotToken.Split(request.Cursor, node.ClusterId.Span);
            var query = bound with
            {
                Order = request.Descending ? ScanOrder.Descending : ScanOrder.Ascending,
                Limit = request.Limit == 0
                    ? IndexQuery.LimitByDefault : (int)Math.Min(request.Limit, IndexQuery.LimitMax),
                Position = cursors.PositionOf(position),
                Snapshot = snapshot,
                KeepsSnapshot = request.Snapshot || snapshot is not null,
            };
            var page = await ReadPageAsync(query, context, deadline).ConfigureAwait(false);

            var cursor = cursors.CursorAt(page.Next);
            if (query.KeepsSnapshot && page is { Next.IsEmpty: false, Snapshot: { } kept })
                cursor = SnapshotToken.AddTo(cursor, kept, node.ClusterId.Span);
            return new QueryIndexResponse
            {
                Records = { page.Records.Select(IndexMessages.ToProto) }, Cursor = cursor,
                Conditions = request.Transaction is null ? null : IndexMessages.ConditionsOf(page),
            };
        });

    public Task<CountIndexResponse> Count(CountIndexRequest request, RequestContext context) =>
        AnswerAsync(request.Index, context, async (name, deadline) =>
        {
            await RequireConsistencyAsync(request.Consistency, deadline).ConfigureAwait(false);
            var query = await _access.BindAsync(IndexMessages.QueryOf(name, request.Filter, request.Transaction),
                RangeResolver.OrDefault(request.Index.Keyspace), context, deadline).ConfigureAwait(false);
            await ReservePageAsync(context).ConfigureAwait(false);
            var page = await node.IndexQueries.CountAsync(query, deadline).ConfigureAwait(false);
            return new CountIndexResponse
            {
                Count = (ulong)page.Count,
                Conditions = request.Transaction is null ? null : IndexMessages.ConditionsOf(page),
            };
        });

    public Task<VerifyIndexResponse> Verify(VerifyIndexRequest request, RequestContext context) =>
        AnswerAsync(request.Index, context, async (name, deadline) =>
        {
            var cursors = IndexCursors.Of(name, request);
            var mode = request.Repair ? VerifyMode.Repair : VerifyMode.Report;
            await ReservePageAsync(context).ConfigureAwait(false);
            var page = await node.IndexVerifier.VerifyAsync(name, mode, cursors.PositionOf(request.Cursor), deadline)
                .ConfigureAwait(false);
            return new VerifyIndexResponse
            {
                RecordsChecked = (ulong)page.Records, EntriesChecked = (ulong)page.Entries,
                RecordsLeftOut = (ulong)page.RecordsLeftOut,
                Problems = { page.Problems.Select(IndexMessages.ToProto) }, Cursor = cursors.CursorAt(page.Next),
            };
        });

    /// <summary>Fails the drop of a tenant's view, which Describe would still find afterwards.</summary>
    private async Task RefuseViewAsync(IndexName name, MonotonicTime deadline)
    {
        var confirmed = await node.Maps.ReadAsync(deadline).ConfigureAwait(false);
        if (IndexTarget.Find(confirmed.Map, name) is { Tenant: not null })
            throw new NodeException(confirmed.MissingIndex(name));
    }

    /// <summary>A primary serves every level linearizably, whereas a standby can serve only stale queries.</summary>
    private ValueTask RequireConsistencyAsync(Consistency consistency, MonotonicTime deadline) =>
        consistency == Consistency.Stale ? default : node.Standby.RequireCurrentAsync(deadline);

    private async ValueTask<IndexPage> ReadPageAsync(IndexQuery query, RequestContext context, MonotonicTime deadline)
    {
        try
        {
            return await BudgetedReads.QueryAsync(node, query, context.Memory.Response, deadline,
                context.CancellationToken).ConfigureAwait(false);
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.Compacted)
        {
            throw SnapshotToken.Expired();
        }
    }

    /// <summary>Waits for the memory of a call that reads pages without returning them.</summary>
    private static Task ReservePageAsync(RequestContext context) =>
        context.Memory.Response.HoldAsync(IndexQuery.PageBytesMax, context.CancellationToken);

    private async Task<IndexStatus> DescribeAsync(IndexName name, MonotonicTime deadline, MonotonicTime until) =>
        IndexMessages.StatusOf(
            await node.Indexes.DescribeAsync(name, deadline, until).ConfigureAwait(false), node.Map!);

    /// <summary>Serves a read of an index's entries, which the cached map routes.</summary>
    private async Task<T> AnswerAsync<T>(V1.IndexName? index, RequestContext context,
        Func<IndexName, MonotonicTime, Task<T>> answer)
    {
        if (index is null) throw MissingIndex();
        var name = RangeResolver.OrDefault(index.Keyspace);
        var keyspace = node.Map?.FindKeyspace(name) ?? throw PendingDenials.UnknownName(name);
        return await answer(new IndexName(keyspace.Id, index.Prefix, index.Name), CallTimeLimit.Deadline(context, time))
            .ConfigureAwait(false);
    }

    /// <summary>Serves a call on an index's definition, which must not reach an earlier keyspace of the name.</summary>
    private async Task<T> AnswerConfirmedAsync<T>(V1.IndexName? index, RequestContext context,
        Func<IndexName, MonotonicTime, Task<T>> answer)
    {
        if (index is null) throw MissingIndex();
        var deadline = CallTimeLimit.Deadline(context, time);
        var keyspace = RequireKeyspace(await node.Maps.ReadAsync(deadline).ConfigureAwait(false), index.Keyspace);
        return await answer(new IndexName(keyspace, index.Prefix, index.Name), deadline).ConfigureAwait(false);
    }

    private static NodeException MissingIndex() => NodeException.Invalid("index: the field is required");

    private static KeyspaceId RequireKeyspace(ConfirmedMap confirmed, string name) =>
        confirmed.RequireKeyspace(RangeResolver.OrDefault(name)).Id;

    private MonotonicTime WaitUntil(uint milliseconds, RequestContext context) =>
        time.Now + new[] { TimeSpan.FromMilliseconds(milliseconds), WaitMax, CallTimeLimit.Left(context) / 2 }.Min();
}
