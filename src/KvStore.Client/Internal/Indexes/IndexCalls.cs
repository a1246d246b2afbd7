using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Indexes;
using KvStore.Client.Internal.Keys;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Transactions;
using KvStore.Protocol.V1;
using Microsoft.Extensions.Logging;
using IndexesClient = KvStore.Protocol.V1.Indexes.IndexesClient;

namespace KvStore.Client.Internal.Indexes;

/// <summary>The calls of kvstore.v1.Indexes. All are idempotent, and any node serves them.</summary>
internal sealed class IndexCalls(KvKeyspace keyspace) : IKvIndexes
{
    /// <summary>The longest time for which a node delays its response while an index is built or dropped.</summary>
    private const uint WaitMilliseconds = 5000;
    private const int ProblemsMax = 1000;
    /// <summary>Limits the search for a first record, which applications repeat at every start.</summary>
    private const int PartsSampled = 4;

    private readonly RetryingCalls _calls = new(keyspace.Client);
    private readonly TimeSpan _timeout = keyspace.Client.Options.Timeout;
    private readonly TopologySource _topology = keyspace.Client.Dispatcher.Topology;

    private delegate AsyncUnaryCall<T> Call<T>(IndexesClient node, CallOptions options);

    public async Task<KvIndexStatus> CreateAsync(KvIndexDefinition index, IProgress<KvIndexStatus>? progress,
        CancellationToken cancellationToken)
    {
        var status = await CreateAsync(index, new CreateIndexRequest { WaitMs = WaitMilliseconds }, cancellationToken)
            .ConfigureAwait(false);
        while (status.State == KvIndexState.Building)
        {
            progress?.Report(status);
            status = await DescribeAsync(NameOf(index.Prefix, index.Name), WaitMilliseconds, cancellationToken)
                .ConfigureAwait(false);
        }
        if (status.State == KvIndexState.Ready && status.Definition.Equals(index))
        {
            await WarnIfEmptyAsync(index, cancellationToken).ConfigureAwait(false);
            return status;
        }

        if (!Enum.IsDefined(status.State))
            throw new KvPreconditionFailedException(
                $"The index '{index.Name}' has the state {status.State}, which this SDK does not know. Upgrade it.")
            {
                Reason = KvErrorReason.IndexNotReady, Index = index.Name,
            };

        var (cause, reason) = status.Failure is not { } failure
            ? ("it was dropped during its build.", KvErrorReason.IndexNotReady)
            : ($"{failure.Message.TrimEnd('.')}. Change or delete the record and create the index again, or drop it.",
                failure.Kind == KvIndexProblemKind.Duplicate
                    ? KvErrorReason.UniqueViolation : KvErrorReason.NotIndexable);
        throw new KvPreconditionFailedException($"The index '{index.Name}' was not built: {cause}")
        {
            Reason = reason, Index = index.Name,
        };
    }

    public Task<KvIndexStatus> BeginCreateAsync(KvIndexDefinition index, CancellationToken cancellationToken) =>
        CreateAsync(index, new CreateIndexRequest(), cancellationToken);

    public Task<KvIndexStatus> BeginRestoreAsync(KvIndexDefinition index, CancellationToken cancellationToken) =>
        CreateAsync(index, new CreateIndexRequest { Restores = true }, cancellationToken);

    public Task<KvIndexStatus> DescribeAsync(KvBytes prefix, string name, CancellationToken cancellationToken) =>
        DescribeAsync(NameOf(prefix, name), waitMilliseconds: 0, cancellationToken);

    public async Task<IReadOnlyList<KvIndexStatus>> ListAsync(KvBytes prefix, CancellationToken cancellationToken)
    {
        var request = new ListIndexesRequest { Keyspace = keyspace.Name, Prefix = Stored(prefix) };
        var list = await ReadAsync("list", request.Prefix, (node, call) => node.ListAsync(request, call),
            cancellationToken).ConfigureAwait(false);
        return [.. list.Indexes.Select(StatusOf)];
    }

    public Task<KvPage<KvEntry>> QueryAsync(KvBytes prefix, string name, KvIndexQuery? query,
        CancellationToken cancellationToken) =>
        ReadPageAsync(attempt: null, NameOf(prefix, name), query ?? new(), cancellationToken);

    public async Task<KvPage<KvEntry>> QueryAsync(IKvTransactionContext transaction, KvBytes prefix, string name,
        KvIndexQuery? query, CancellationToken cancellationToken)
    {
        var attempt = await AttemptOfAsync(transaction, cancellationToken).ConfigureAwait(false);
        return await ReadPageAsync(attempt, NameOf(prefix, name), query ?? new(), attempt.TokenOf(cancellationToken))
            .ConfigureAwait(false);
    }

    public Task<long> CountAsync(KvBytes prefix, string name, KvIndexQuery? query,
        CancellationToken cancellationToken) =>
        ReadCountAsync(attempt: null, NameOf(prefix, name), query ?? new(), cancellationToken);

    public async Task<long> CountAsync(IKvTransactionContext transaction, KvBytes prefix, string name,
        KvIndexQuery? query, CancellationToken cancellationToken)
    {
        var attempt = await AttemptOfAsync(transaction, cancellationToken).ConfigureAwait(false);
        return await ReadCountAsync(attempt, NameOf(prefix, name), query ?? new(), attempt.TokenOf(cancellationToken))
            .ConfigureAwait(false);
    }

    public Task<KvIndexVerification> VerifyAsync(KvBytes prefix, string name, CancellationToken cancellationToken) =>
        VerifyAsync(new VerifyIndexRequest { Index = NameOf(prefix, name) }, cancellationToken);

    public Task<KvIndexVerification> RepairAsync(KvBytes prefix, string name, CancellationToken cancellationToken) =>
        VerifyAsync(new VerifyIndexRequest { Index = NameOf(prefix, name), Repair = true }, cancellationToken);

    public async Task<bool> DropAsync(KvBytes prefix, string name, CancellationToken cancellationToken)
    {
        var request = new DropIndexRequest { Index = NameOf(prefix, name), WaitMs = WaitMilliseconds };
        var existed = false;
        try
        {
            while (true)
            {
                var drop = await ChangeAsync("drop", (node, call) => node.DropAsync(request, call), cancellationToken)
                    .ConfigureAwait(false);
                existed |= drop.Existed;
                if (drop.Done) return existed;
            }
        }
        catch (KvNotFoundException e) when (e.Reason == KvErrorReason.IndexNotFound)
        {
            // The name is that of a tenant's view, which the dropped index may have hidden until now.
            return existed;
        }
    }

    private async Task<KvIndexStatus> CreateAsync(KvIndexDefinition index, CreateIndexRequest request,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(index);
        request.Definition = index.WithPrefix(Stored(index.Prefix).Memory).ToWire(keyspace.Name);
        request.Definition.Enforced = index.IsEnforced;
        var status = await ChangeAsync("create", (node, call) => node.CreateAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        RefreshRoutesIfUnknown(status);
        return StatusOf(status);
    }

    private async Task WarnIfEmptyAsync(KvIndexDefinition index, CancellationToken cancellationToken)
    {
        var log = keyspace.Client.Dispatcher.Log;
        if (!log.IsEnabled(LogLevel.Warning)) return;
        try
        {
            // The records are read first, so that a concurrent first write causes no warning.
            var records = await keyspace.ScanPageAsync(index.Prefix, size: 1, cursor: null,
                new KvScanOptions { Content = KvScanContent.KeysOnly }, cancellationToken).ConfigureAwait(false);
            if (records.Items.Count > 0 && await QueryAsync(index.Prefix, index.Name, new KvIndexQuery { Size = 1 },
                cancellationToken).ConfigureAwait(false) is { Items.Count: 0 }
                && (!index.IsPerTenant || await LeavesRecordsOutAsync(index, cancellationToken).ConfigureAwait(false)))
                Log.IndexIsEmpty(log, index.Name);
        }
        catch (KvException e)
        {
            Log.IndexNotRead(log, index.Name, e.GetType().Name);
        }
    }

    /// <summary>Checks the first records, which the cluster tells from other keys under the prefix.</summary>
    private async Task<bool> LeavesRecordsOutAsync(KvIndexDefinition index, CancellationToken cancellationToken)
    {
        var request = new VerifyIndexRequest { Index = NameOf(index.Prefix, index.Name) };
        for (var parts = 0; parts < PartsSampled; parts++)
        {
            var part = await VerifyPartAsync(request, cancellationToken).ConfigureAwait(false);
            if (part.RecordsChecked > 0 || part.Cursor.Length == 0) return part.RecordsLeftOut > 0;
            request.Cursor = part.Cursor;
        }
        return false;
    }

    private async Task<KvIndexStatus> DescribeAsync(IndexName index, uint waitMilliseconds,
        CancellationToken cancellationToken)
    {
        var request = new DescribeIndexRequest { Index = index, WaitMs = waitMilliseconds };
        var status = await ReadAsync("describe", index.Prefix, (node, call) => node.DescribeAsync(request, call),
            cancellationToken).ConfigureAwait(false);
        RefreshRoutesIfUnknown(status);
        return StatusOf(status);
    }

    /// <summary>Fetches the map in the background, so that queries of a new index reach the right leader.</summary>
    private void RefreshRoutesIfUnknown(IndexStatus status)
    {
        if (status is { State: IndexState.Ready, Definition.Fields: [{ Type: IndexFieldType.Tenant }, ..] }
            && !_topology.TenantIndexes.Contains(status.Definition.Index))
            _ = _topology.RefreshAsync();
    }

    private async Task<KvPage<KvEntry>> ReadPageAsync(ClientTransactionAttempt? attempt, IndexName index,
        KvIndexQuery query, CancellationToken cancellationToken)
    {
        if (query.Size < 1)
            throw new KvInvalidArgumentException($"The page size must be at least 1, but it is {query.Size}.");
        var records = KvRange.Prefix(index.Prefix.Memory);
        var request = new QueryIndexRequest
        {
            Index = index, Filter = IndexFilters.Of(query), Descending = query.Order == KvScanOrder.Descending,
            Limit = (uint)query.Size, Cursor = query.Cursor ?? "", Consistency = (Consistency)query.Consistency,
            Snapshot = query.KeepsSnapshot,
            Transaction = await WritesOfAsync(attempt, records, cancellationToken).ConfigureAwait(false),
        };
        var firstKey = _topology.TenantIndexes.FirstKeyOf(index, query.Equal);
        while (true)
        {
            var page = await ReadAsync("query", firstKey, (node, call) => node.QueryAsync(request, call),
                cancellationToken).ConfigureAwait(false);
            attempt?.RecordQuery(RecordsOf(page.Conditions, records), page.Conditions.Compares);
            if (page is { Records.Count: > 0 } or { Cursor: "" })
                return new([.. page.Records.Select(record => keyspace.Prefix.Strip(KvEntry.From(record)))],
                    page.Cursor.Length > 0 ? page.Cursor : null);
            request.Cursor = page.Cursor;
        }
    }

    private async Task<long> ReadCountAsync(ClientTransactionAttempt? attempt, IndexName index, KvIndexQuery query,
        CancellationToken cancellationToken)
    {
        var records = KvRange.Prefix(index.Prefix.Memory);
        var request = new CountIndexRequest
        {
            Index = index, Filter = IndexFilters.Of(query), Consistency = (Consistency)query.Consistency,
            Transaction = await WritesOfAsync(attempt, records, cancellationToken).ConfigureAwait(false),
        };
        var firstKey = _topology.TenantIndexes.FirstKeyOf(index, query.Equal);
        var response = await ReadAsync("count", firstKey, (node, call) => node.CountAsync(request, call),
            cancellationToken, attemptMax: _timeout).ConfigureAwait(false);
        attempt?.RecordQuery(RecordsOf(response.Conditions, records), response.Conditions.Compares);
        return (long)response.Count;
    }

    private async Task<KvIndexVerification> VerifyAsync(VerifyIndexRequest request, CancellationToken cancellationToken)
    {
        var total = new KvIndexVerification(0, 0, 0, 0, []);
        do
        {
            var part = await VerifyPartAsync(request, cancellationToken).ConfigureAwait(false);
            var problems = total.Problems.Concat(part.Problems.Select(ProblemOf));
            total = new(total.Records + (long)part.RecordsChecked, total.Entries + (long)part.EntriesChecked,
                total.ProblemCount + part.Problems.Count, total.RepairedCount + part.Problems.Count(p => p.Repaired),
                [.. problems.OrderBy(problem => problem.IsRepaired).Take(ProblemsMax)])
            {
                RecordsLeftOut = total.RecordsLeftOut + (long)part.RecordsLeftOut,
            };
            request.Cursor = part.Cursor;
        }
        while (request.Cursor.Length > 0);
        return total;
    }

    private Task<VerifyIndexResponse> VerifyPartAsync(VerifyIndexRequest request,
        CancellationToken cancellationToken) => ReadAsync("verify", request.Index.Prefix,
        (node, call) => node.VerifyAsync(request, call), cancellationToken, attemptMax: _timeout);

    private async ValueTask<ClientTransactionAttempt> AttemptOfAsync(IKvTransactionContext transaction,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        var joined = await JoinedReaders.JoinAsync(keyspace, transaction, "index query", cancellationToken)
            .ConfigureAwait(false);
        return JoinedReaders.WithoutPrefix(joined) as ClientTransactionAttempt ?? throw new KvInvalidArgumentException(
            "An index query needs the transaction that RunAsync has passed to its body, not another implementation.");
    }

    private static async ValueTask<IndexTransaction?> WritesOfAsync(ClientTransactionAttempt? attempt, KvRange records,
        CancellationToken cancellationToken) => attempt is null ? null : new IndexTransaction
        {
            Writes = { await attempt.GetPendingWritesAsync(records, cancellationToken).ConfigureAwait(false) },
        };

    /// <summary>
    /// Returns the records on which a result depends. If they are one tenant's, a retry reserves only these, which a
    /// tenant's user may do and which delays no other tenant. The key of a condition on entries is their prefix. A
    /// query whose bounds exclude every value has no such condition, and depends on no record.
    /// </summary>
    private static IEnumerable<KvRange> RecordsOf(IndexConditions conditions, KvRange all) =>
        conditions.Compares.Where(each => each.HasIndexUnchanged).Select(each =>
            each.Key.Span.LastIndexOf((byte)'/') >= all.Start.Length ? KvRange.Prefix(each.Key.Memory) : all);

    private IndexName NameOf(KvBytes prefix, string name) => new()
    {
        Keyspace = keyspace.Name, Prefix = Stored(prefix), Name = name ?? throw new ArgumentNullException(nameof(name)),
    };

    private ByteString Stored(KvBytes prefix) =>
        ByteString.CopyFrom((prefix.Length > 0 ? keyspace.Prefix.Add(prefix) : keyspace.Prefix.Text).Span);

    private KvIndexStatus StatusOf(IndexStatus status)
    {
        var stored = KvIndexDefinition.From(status.Definition);
        return new(stored.WithPrefix(keyspace.Prefix.Strip(stored.Prefix)), (KvIndexState)status.State,
            (long)status.RecordsIndexed, (long)status.RecordsEstimate,
            status.Failure is { } failure ? ProblemOf(failure) : null)
        {
            Tenant = status.HasTenant ? status.Tenant : null,
        };
    }

    private KvIndexProblem ProblemOf(IndexProblem problem) => new((KvIndexProblemKind)problem.Kind,
        Relative(problem.Key), Relative(problem.OtherKey), problem.Message, problem.Repaired);

    private KvBytes Relative(ByteString key) => key.IsEmpty ? default : keyspace.Prefix.Strip(new KvBytes(key.Memory));

    /// <summary>Asks the leader of the given key first, which usually stores the index too.</summary>
    private Task<T> ReadAsync<T>(string operation, ByteString key, Call<T> send, CancellationToken cancellationToken,
        TimeSpan? attemptMax = null) =>
        _calls.CallForKeyAsync($"index.{operation}", keyspace.Name, key.Memory, _timeout,
            (invoker, options) => send(new IndexesClient(invoker), options).ResponseAsync, cancellationToken,
            attemptMax);

    private Task<T> ChangeAsync<T>(string operation, Call<T> send, CancellationToken cancellationToken) =>
        _calls.CallAsync($"index.{operation}", $"index.{operation}", group: 0, _timeout,
            (invoker, options) => send(new IndexesClient(invoker), options).ResponseAsync, cancellationToken);
}
