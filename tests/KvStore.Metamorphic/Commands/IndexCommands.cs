using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Jepsen.Workloads.Indexes;
using KvStore.Linearizability.Indexes;
using KvStore.Metamorphic.Clients;

namespace KvStore.Metamorphic.Commands;

/// <summary>
/// The commands for secondary indexes. The two compared runs could have the same bug, so results and refusals are also
/// compared with a model. The indexed documents use the same keys as all other commands, so those commands also
/// overwrite, copy, expire and delete documents.
/// </summary>
internal static class IndexCommands
{
    /// <summary>The first step that may use an index. The disturbed run is upgraded before it.</summary>
    public const int FirstStep = 16;

    /// <summary>
    /// The key prefixes on which indexes are created. The empty prefix spans all ranges of a keyspace, and overlaps the
    /// second prefix.
    /// </summary>
    private static readonly string[] Prefixes = ["", "d/"];

    private static readonly string[] Keyspaces = [Keys.Default, Keys.Default, Keys.Default, Keys.Anywhere, Keys.Never];

    public static async Task<string> CreateIndexAsync(Step step)
    {
        var (keyspace, prefix) = (Keyspace(step), step.OneOf(Prefixes));
        var index = ModelIndex.Find(step.OneOf([.. ModelIndex.All.Select(each => each.Name)]));
        var duplicate = index.FindDuplicate(await keyspace.ReadRecordsAsync(prefix));
        if (await ExpectAsync(duplicate, keyspace.Indexes.CreateAsync(index.On(prefix))))
            return await AuditAsync(keyspace, index.On(prefix));
        // Drop the failed index. A restore would otherwise build it again, possibly after the duplicate has gone.
        await keyspace.Indexes.DropAsync(prefix, index.Name);
        return "duplicate";
    }

    public static async Task<string> DropIndexAsync(Step step) => await PickAsync(step) is var (keyspace, index)
        ? $"{await keyspace.Indexes.DropAsync(index.Prefix, index.Name)}" : Step.Skipped;

    public static async Task<string> PutDocumentAsync(Step step)
    {
        var (keyspace, key) = (Keyspace(step), step.Key());
        var document = step.Record(ModelDocuments.Draw(step.Next, step.Number, ModelIndex.All));
        var records = await keyspace.ReadRecordsAsync("");
        records[key] = document;
        var duplicate = (await ListAsync(keyspace)).Select(index => ModelIndex.Find(index.Name).FindDuplicate(
                records.Where(record => record.Key.StartsWith(index.Prefix.ToString(), StringComparison.Ordinal))))
            .FirstOrDefault(found => found is not null);
        return await ExpectAsync(duplicate, PutAsync())
            ? step.Seen.Current(keyspace.Name, await keyspace.GetAsync(key)) : "duplicate";

        async Task PutAsync() => await keyspace.PutAsync(key, (KvBytes)document, step.WriteOptions(keyspace));
    }

    public static async Task<string> PatchDocumentAsync(Step step)
    {
        var patch = step.Record(ModelDocuments.DrawPatch(step.Next, step.Number, ModelIndex.All));
        return $"{(await Keyspace(step).UpdateAsync(step.Key(), KvUpdate.JsonMergePatch(patch))).Value}";
    }

    /// <summary>
    /// Swaps the documents of two keys in one transaction, so that each key takes over the other's values in the unique
    /// indexes.
    /// </summary>
    public static async Task<string> SwapDocumentsAsync(Step step)
    {
        var keyspace = Keyspace(step);
        var unit = TransactionCommands.SharedUnit(step, keyspace);
        var (first, second) = (step.Key(unit), step.Key(unit));
        return await keyspace.RunAsync(async transaction =>
        {
            var (one, other) = (await transaction.GetAsync(first), await transaction.GetAsync(second));
            transaction.Put(first, other?.Value ?? step.Value);
            transaction.Put(second, one?.Value ?? step.Value);
            return "swapped";
        });
    }

    public static async Task<string> QueryIndexAsync(Step step) => await PickAsync(step) is var (keyspace, index)
        ? await CompareAsync(keyspace, index, DrawQuery(step, index), step.OneOf(1, 2, 100)) : Step.Skipped;

    /// <summary>
    /// Queries an index inside a transaction, and checks that the result includes the transaction's own writes.
    /// </summary>
    public static async Task<string> QueryIndexInTransactionAsync(Step step)
    {
        if (await PickAsync(step) is not var (keyspace, index)) return Step.Skipped;
        var (query, prefix) = (DrawQuery(step, index), index.Prefix.ToString());
        var unit = prefix.Length > 0 ? prefix : TransactionCommands.SharedUnit(step, keyspace);
        var (deleted, written, size) = (step.Key(unit), step.Key(unit), step.OneOf(2, 100));
        var document = ModelDocuments.Draw(step.Next, step.Number, ModelIndex.All.Where(each => !each.IsUnique));
        var records = await keyspace.ReadRecordsAsync(prefix);
        records.Remove(deleted);
        records[written] = step.Record(document);
        return await keyspace.RunAsync(async transaction =>
        {
            transaction.Delete(deleted);
            transaction.Put(written, document);
            var result = await SdkModel.ReadPagesAsync(query.ToSdk() with { Size = size },
                page => keyspace.Indexes.QueryAsync(transaction, prefix, index.Name, page));
            return Compare(query, records, result,
                await keyspace.Indexes.CountAsync(transaction, prefix, index.Name, query.ToSdk()));
        });
    }

    /// <summary>
    /// Checks every index against the model, after a restore and at the end of each round. Each index is created again
    /// first, because a restored index may still have to be built.
    /// </summary>
    public static async Task<string> AuditIndexesAsync(Step step)
    {
        List<string> results = [];
        var existing = (await step.Sdk.Keyspaces.ListAsync()).Select(status => status.Keyspace.Name);
        foreach (var keyspace in Keyspaces.Intersect(existing).Select(name => step.Sdk.Keyspace(name)))
        foreach (var index in await ListAsync(keyspace))
        {
            await keyspace.Indexes.CreateAsync(index);
            results.Add($"{keyspace.Name} {index.Prefix} {index.Name} {await AuditAsync(keyspace, index)}");
        }
        return Observations.List(results);
    }

    private static IKvKeyspace Keyspace(Step step) => step.Sdk.Keyspace(step.OneOf(Keyspaces));

    private static ModelQuery DrawQuery(Step step, KvIndexDefinition index) =>
        step.Record(ModelQuery.Draw(step.Next, ModelIndex.Find(index.Name)));

    private static async Task<List<KvIndexDefinition>> ListAsync(IKvKeyspace keyspace) =>
        [.. (await keyspace.Indexes.ListAsync()).Select(status => status.Definition)];

    private static async Task<(IKvKeyspace, KvIndexDefinition)?> PickAsync(Step step)
    {
        var keyspace = Keyspace(step);
        if (await ListAsync(keyspace) is not { Count: > 0 } all) return null;
        var index = all[step.Next(all.Count)];
        step.Record($"{index.Prefix} {index.Name}");
        return (keyspace, index);
    }

    /// <summary>
    /// Checks that the call fails with a unique violation if and only if the model has a duplicate. Returns whether the
    /// call succeeded.
    /// </summary>
    public static async Task<bool> ExpectAsync(string? duplicate, Task call)
    {
        try
        {
            await call;
        }
        catch (KvPreconditionFailedException e) when (e.Reason == KvErrorReason.UniqueViolation)
        {
            return duplicate is null ? throw new ViolationException($"there is no duplicate, but: {e.Message}") : false;
        }
        return duplicate is null ? true : throw new ViolationException($"the call succeeded although {duplicate}");
    }

    /// <summary>
    /// Compares a query of the whole index with the model. It also runs the product's index verification, which must
    /// report no problems and the expected number of entries.
    /// </summary>
    private static async Task<string> AuditAsync(IKvKeyspace keyspace, KvIndexDefinition index)
    {
        var result = await CompareAsync(keyspace, index, new ModelQuery(index.Name), size: 100);
        var entries = (await keyspace.ReadRecordsAsync(index.Prefix.ToString()))
            .Sum(record => ModelIndex.Find(index.Name).EntriesOf(record).Count());
        var verified = await keyspace.Indexes.VerifyAsync(index.Prefix, index.Name);
        return verified.ProblemCount == 0 && verified.Entries == entries ? result : throw new ViolationException(
            $"{index.Name} should have {entries} entries, but has {verified}: {string.Join(", ", verified.Problems)}");
    }

    public static async Task<string> CompareAsync(IKvKeyspace keyspace, KvIndexDefinition index, ModelQuery query,
        int size) => Compare(query, await keyspace.ReadRecordsAsync(index.Prefix.ToString()),
        await SdkModel.ReadPagesAsync(query.ToSdk() with { Size = size },
            page => keyspace.Indexes.QueryAsync(index.Prefix, index.Name, page)),
        await keyspace.Indexes.CountAsync(index.Prefix, index.Name, query.ToSdk()));

    private static string Compare(ModelQuery query, Dictionary<string, string> records,
        List<KeyValuePair<string, string>> result, long count) =>
        query.FindDifference(result, records) is { } difference ? throw new ViolationException(difference)
        : count != result.Count ? throw new ViolationException($"{query} counts {count} of {result.Count} records")
        : Observations.List(result.Select(record => record.Key));
}
