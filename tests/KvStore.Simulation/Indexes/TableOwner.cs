using KvStore.Linearizability.Indexes;
using KvStore.Node.Indexes;
using KvStore.Simulation.Clients;
using KvStore.StateMachine.Indexes;

namespace KvStore.Simulation.Indexes;

/// <summary>
/// Creates, verifies and drops the indexes of one table, and compares them with the records at the end.
/// </summary>
internal sealed class TableOwner(SimulatedClient client, IndexedTable table)
{
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(20);

    private readonly TableReader _reader = new(client, table);

    /// <summary>
    /// Performs one step on one index. Until the unique index on names is ready, each step advances its build. Later
    /// steps build and then verify or drop a random index, but never drop the index on names.
    /// </summary>
    public async Task StepAsync()
    {
        var index = table.HasNames ? client.Random.Pick(table.Indexes) : ModelIndex.Names;
        if (await AdvanceBuildAsync(index) is null) return;
        if (index == ModelIndex.Names || client.Random.Chance(85))
        {
            await VerifyAsync(index);
            return;
        }
        var name = IndexName.Of(index.On(table.Prefix));
        await _reader.CallAsync<object>(async (node, deadline) => await node.Node.Indexes.DropAsync(name, deadline));
        client.Run.Count("drops of indexes");
    }

    /// <summary>
    /// Checks the table after the faults. Every record with a lease or a TTL must expire, and every index must become
    /// ready and match the records.
    /// </summary>
    public async Task AuditAsync()
    {
        await UntilAsync("a record has outlived its lease or TTL", async () =>
            await _reader.ReadRecordsAsync() is { } all
            && !all.Keys.Any(key => key.StartsWith(table.Prefix + TableWriter.Expiring, StringComparison.Ordinal)));
        foreach (var index in table.Indexes)
            await UntilAsync($"the index {index.Name} does not become ready",
                async () => await AdvanceBuildAsync(index) is not null);
        foreach (var index in table.Indexes)
            await UntilAsync($"the index {index.Name} cannot be read", async () =>
                await _reader.ReadInTransactionAsync(new ModelQuery(index.Name)) && await CompareEntriesAsync(index));
    }

    /// <summary>
    /// Creates the index, after deleting any record that made an earlier build fail. Returns the index if it is ready,
    /// and otherwise null.
    /// </summary>
    public async Task<IndexDescriptor?> AdvanceBuildAsync(ModelIndex index)
    {
        var definition = index.On(table.Prefix);
        if (Find(index) is { State: IndexState.Failed, Progress.Failure: var failure })
        {
            client.Run.Count("failed builds of indexes");
            await new TableWriter(client, table).DeleteAsync(failure.Key.ToStringUtf8());
        }
        var created = await _reader.CallAsync((node, deadline) => node.Node.Indexes.CreateAsync(definition, deadline));
        if (created?.State != IndexState.Ready) return null;
        if (index == ModelIndex.Names) table.HasNames = true;
        return created;
    }

    /// <summary>
    /// Runs the product's index verification, which must report no problems despite concurrent writes and faults.
    /// </summary>
    private async Task VerifyAsync(ModelIndex index)
    {
        var (name, position) = (IndexName.Of(index.On(table.Prefix)), ReadOnlyMemory<byte>.Empty);
        do
        {
            var from = position;
            if (await _reader.CallAsync((node, deadline) =>
                node.Node.IndexVerifier.VerifyAsync(name, VerifyMode.Report, from, deadline)) is not { } page)
                return;
            if (page.Problems.Count > 0) table.Report($"the verification of {name} reports {page.Problems[0]}");
            position = page.Next;
        }
        while (!position.IsEmpty);
    }

    /// <summary>
    /// Compares the stored index entries with the records, and returns false if either cannot be read. It reads the
    /// leaders' stores directly, because a query would hide an entry that does not match its record.
    /// </summary>
    private async Task<bool> CompareEntriesAsync(ModelIndex index)
    {
        if (await _reader.ReadRecordsAsync() is not { } records) return false;
        List<string> stored = [];
        foreach (var range in client.Run.NewestMap()!.Ranges.Where(range => range.Keyspace == Find(index)!.Id))
        {
            if (client.Run.Cluster.LeaderOf(range.Group)?.Node.Reads.Applied(range.Group).All
                .FirstOrDefault(owned => owned.Descriptor.Id == range.Id) is not { } owned)
                return false;
            using var snapshot = owned.Store.Snapshot();
            stored.AddRange(snapshot.Scan(default, default)
                .Select(entry => table.Prefix + System.Text.Encoding.UTF8.GetString(entry.Value.Span)));
        }
        var expected = records.SelectMany(index.EntriesOf, (record, _) => record.Key).ToList();
        stored.Sort(StringComparer.Ordinal);
        if (!stored.SequenceEqual(expected))
            table.Report($"{index.Name} has entries for [{string.Join(", ", stored)}] "
                + $"instead of [{string.Join(", ", expected)}]");
        return true;
    }

    private IndexDescriptor? Find(ModelIndex index) =>
        IndexName.Of(index.On(table.Prefix)).FindIn(client.Run.NewestMap());

    private async Task UntilAsync(string failure, Func<Task<bool>> condition)
    {
        var run = client.Run;
        var until = run.Cluster.Clock.Now + SettleTime;
        for (; !run.IsHalted && !await condition(); await client.ThinkAsync())
            if (run.Cluster.Clock.Now > until)
                run.Findings.Report(IndexedTable.Check, $"under {table.Prefix}: {failure}", SimulationVerdict.Stuck);
    }
}
