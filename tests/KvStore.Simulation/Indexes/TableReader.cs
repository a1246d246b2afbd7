using KvStore.Linearizability.Indexes;
using KvStore.Node;
using KvStore.Node.Indexes;
using KvStore.Raft;
using KvStore.Simulation.Clients;
using KvStore.Simulation.CrossGroup;
using KvStore.Simulation.World;
using KvStore.StateMachine.Protos.Commands;
using IndexPage = KvStore.Node.Indexes.IndexPage;

namespace KvStore.Simulation.Indexes;

/// <summary>The queries of one client on one table. Each result is compared with the model.</summary>
internal sealed class TableReader(SimulatedClient client, IndexedTable table)
{
    public const string Compared = "index queries compared with their records";

    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(2);

    private readonly CrossGroupCaller _caller = new(client);

    /// <summary>Calls any node. Returns null if the index is not ready, or if no node answers in time.</summary>
    public async Task<T?> CallAsync<T>(Func<VirtualNode, MonotonicTime, Task<T>> call) where T : class =>
        (await client.CallAsync(null, async node =>
        {
            try
            {
                return await call(node, ClientBatch.DeadlineOf(node, CallTime));
            }
            catch (NodeException e) when (e.Error.Reason is NodeErrorReason.IndexNotReady
                or NodeErrorReason.IndexNotFound)
            {
                return null;
            }
            catch (NodeException e) when (e.Error.Code is NodeErrorCode.InvalidArgument or NodeErrorCode.NotFound
                or NodeErrorCode.Compacted)
            {
                table.Report($"a valid call failed with {e.Error.Code}: {e.Message}");
                return null;
            }
        })).Answer;

    public Task<SortedDictionary<string, string>?> ReadRecordsAsync() => _caller.ReadAtomicallyAsync([table.Keys]);

    public Task QueryAsync()
    {
        var query = ModelQuery.Draw(client.Random.Next, client.Random.Pick(table.Indexes));
        return client.Random.Next(3) switch
        {
            0 when table.HasPair => ReadPairAsync(),
            1 => ReadPageAsync(query),
            _ => ReadInTransactionAsync(query),
        };
    }

    /// <summary>
    /// Tests the conflict detection of queries in transactions. It runs a query, a count or both, and then commits a
    /// read of all records, guarded only by the conditions that those calls returned. If the conditions hold, the
    /// results must match the records that were read, so an undetected phantom shows up as a mismatch.
    /// </summary>
    /// <returns>Whether the results could be compared.</returns>
    public async Task<bool> ReadInTransactionAsync(ModelQuery query)
    {
        var request = query.On(table.Prefix) with { Transaction = [] };
        if (!client.IsOver && client.Random.Chance(30)) request = request with { Limit = 2 };
        var commit = new Transaction { Success = { Steps.Get(table.Keys) } };
        var (counts, count) = (client.IsOver || client.Random.Chance(30), default(long?));
        List<KeyValuePair<string, string>>? result = null;
        if (counts)
        {
            if (await CallAsync((node, end) => node.Node.IndexQueries.CountAsync(request, end)) is not { } counted)
                return false;
            commit.Compares.Add(counted.Conditions);
            count = counted.Count;
        }
        if (client.IsOver || !counts)
        {
            result = [];
            do
            {
                if (await QueryAsync(request) is not { } page) return false;
                commit.Compares.Add(page.Conditions);
                result.AddRange(page.Records.Select(NodeModel.ToModel));
                request = request with { Position = page.Next };
            }
            while (!request.Position.IsEmpty);
        }
        if (await _caller.TransactAsync(commit) is not { Succeeded: true } response) return false;
        var records = response.Results[0].Get.Kvs.Select(NodeModel.ToModel).ToDictionary();
        if (result is not null) table.Report(query.FindDifference(result, records));
        if (count is not null && count != query.Select(records).Count)
            table.Report($"{query} counted {count} in {string.Join(", ", records)}");
        client.Run.Count(Compared);
        return true;
    }

    private Task<IndexPage?> QueryAsync(IndexQuery query) =>
        CallAsync((node, deadline) => node.Node.IndexQueries.QueryAsync(query, deadline));

    private async Task ReadPageAsync(ModelQuery query)
    {
        if (await ReadRecordsAsync() is not { } before || await QueryAsync(query.On(table.Prefix)) is not { } page
            || await ReadRecordsAsync() is not { } after)
            return;
        table.Report(query.FindDifference([.. page.Records.Select(NodeModel.ToModel)], before, after));
        client.Run.Count(Compared);
    }

    /// <summary>
    /// Queries the two records that swap their unique names. A page that is not read atomically would miss one name, or
    /// show records from two different swaps.
    /// </summary>
    private async Task ReadPairAsync()
    {
        var (query, count) = ModelQuery.DrawForPair(client.Random.Next);
        if (await QueryAsync(query.On(table.Prefix)) is not { } page) return;
        var records = page.Records.Select(NodeModel.ToModel).ToList();
        if (query.Select(records).Count != count || records.Count != count
            || records.DistinctBy(record => ModelDocuments.StampOf(record.Value)).Count() != 1)
            table.Report($"{query} returned a state that never existed: {string.Join(", ", records)}");
        client.Run.Count(Compared);
    }
}
