using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability.Indexes;

namespace KvStore.Jepsen.Workloads.Indexes;

/// <summary>
/// Tests secondary indexes. Writers change documents in every way and race for unique names, while the ordinary indexes
/// are dropped and built again. Readers record queries with their records, which <see cref="IndexHistory"/> checks. The
/// final reads also cover every copy that a restore has made under another prefix, and a promoted standby.
/// </summary>
internal sealed class IndexWorkload : IWorkload
{
    private const string People = "i/people/", Claims = "r/claims/";
    private const string FirstOfPair = People + "a/a", SecondOfPair = People + "z/z", Claimants = Claims + "t/";

    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(40);
    private static readonly ModelIndex[] Indexes = [.. ModelIndex.All, .. ModelIndex.Local];

    /// <summary>These indexes exist before the load, so every copy must have them.</summary>
    private static readonly ModelIndex[] Unique = [.. Indexes.Where(index => index.IsUnique)];

    private static readonly ModelIndex[] Claimed = [ModelIndex.Names, ModelIndex.Handles];
    private static readonly string[] Keys =
        [.. from tenant in ModelIndex.Tenants from name in "r s0 s1".Split() select $"{People}{tenant}/{name}"];

    private long _stamps, _claims;
    private WorkloadContext _site = null!;

    public string PickCut(Random random) => random.Next(4) switch
    {
        0 => Claimants + "m",
        1 => Pick(random, Keys),
        _ => $"{People}{Pick(random, ModelIndex.Tenants)}/",
    };

    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        _site = site;
        var client = site.Client.Current;
        foreach (var index in Unique)
            await client.Indexes.CreateAsync(index.On(People), cancellationToken: cancellationToken);
        foreach (var index in Claimed)
            await client.Indexes.CreateAsync(index.On(Claims), cancellationToken: cancellationToken);
        await PutPairAsync(client, FirstOfPair, SecondOfPair);
    }

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var random = actor.Random;
        await ((actor.Role == RecordingClientRole.Reader, random.Next(20)) switch
        {
            (true, < 3) => actor.ReadAsync(People, "build-or-drop", client => BuildOrDropAsync(client, random)),
            (true, _) => actor.ReadAsync(People, IndexHistory.Audit, client => AuditAsync(client, random)),
            (false, < 3) => ClaimAsync(actor),
            _ => actor.WriteAsync(People, "write-document", null, async client =>
                await IsUniqueAsync(WriteAsync(client, random))),
        });
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    /// <summary>The cluster has been healed, so a failed call ends the run with its exception.</summary>
    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        if (!await FinalReads.RepeatAsync(() => ClaimAsync(actor))) return false;
        await AuditCopiesAsync(actor, _site.Client.Current);
        if (_site.Promoted is { } promoted) await AuditCopiesAsync(actor, promoted);
        return true;
    }

    private static T Pick<T>(Random random, IReadOnlyList<T> choices) => choices[random.Next(choices.Count)];

    /// <summary>Waits until the index is ready, after the end of a drop that a fault has interrupted.</summary>
    private static async Task BuildAsync(KvClient client, KvIndexDefinition index)
    {
        if ((await client.Indexes.ListAsync(index.Prefix))
            .Any(status => status.State == KvIndexState.Dropping && status.Definition.Equals(index)))
            await client.Indexes.DropAsync(index.Prefix, index.Name);
        await client.Indexes.CreateAsync(index);
    }

    private async Task AuditCopiesAsync(RecordingClient actor, KvClient client)
    {
        foreach (var index in Indexes.Where(index => !index.IsUnique)) await BuildAsync(client, index.On(People));
        var copies = await client.ScanAsync(KvRange.All, new KvScanOptions { Content = KvScanContent.KeysOnly })
            .Select(entry => entry.KeyText).Where(key => key.EndsWith(FirstOfPair, StringComparison.Ordinal))
            .Select(key => key[..^FirstOfPair.Length]).ToListAsync();
        foreach (var copy in copies.Union([""]))
        {
            // A copy may lack the ordinary indexes, which are dropped from time to time.
            await AuditAllAsync(copy + People, Unique);
            await AuditAllAsync(copy + Claims, Claimed);
        }

        async Task AuditAllAsync(string prefix, IEnumerable<ModelIndex> required)
        {
            var listed = (await client.Indexes.ListAsync(prefix)).Select(status => status.Definition.Name);
            foreach (var name in listed.Union(required.Select(index => index.Name)))
            {
                await BuildAsync(client, (await client.Indexes.DescribeAsync(prefix, name)).Definition);
                var before = await client.ReadRecordsAsync(prefix);
                var count = await client.Indexes.CountAsync(prefix, name);
                var audit = await QueryAsync(client, prefix, new ModelQuery(name), before) with { Count = count };
                await actor.ReadAsync(prefix, IndexHistory.Audit,
                    _ => Task.FromResult(JsonSerializer.SerializeToNode(audit)));
            }
        }
    }

    private async Task<JsonNode?> BuildOrDropAsync(KvClient client, Random random)
    {
        var index = Pick(random, [.. Indexes.Where(each => !each.IsUnique)]);
        if (random.Next(4) == 0) return await client.Indexes.DropAsync(People, index.Name);
        return (await client.Indexes.BeginCreateAsync(index.On(People))).State.ToString();
    }

    private async Task<JsonNode?> AuditAsync(KvClient client, Random random)
    {
        var (query, count) = random.Next(3) == 0 ? ModelQuery.DrawForPair(random.Next)
            : (ModelQuery.Draw(random.Next, Pick(random, Indexes)), default(int?));
        try
        {
            var audit = await QueryAsync(client, People, query, await client.ReadRecordsAsync(People));
            return JsonSerializer.SerializeToNode(audit with { ExpectedCount = count });
        }
        catch (KvException e) when (e.Reason is KvErrorReason.IndexNotReady or KvErrorReason.IndexNotFound
            && !ModelIndex.Find(query.Index).IsUnique)
        {
            return null;
        }
    }

    /// <summary>While writers run, the result fits into one page, which shows one state.</summary>
    private static async Task<IndexAudit> QueryAsync(KvClient client, string prefix, ModelQuery query,
        Dictionary<string, string> before) => new(query, before,
        await SdkModel.ReadPagesAsync(query.ToSdk(), page => client.Indexes.QueryAsync(prefix, query.Index, page)),
        await client.ReadRecordsAsync(prefix));

    /// <summary>Returns false if the write was refused because another record has its unique value.</summary>
    private static async Task<bool> IsUniqueAsync(Task write)
    {
        try
        {
            await write;
            return true;
        }
        catch (KvPreconditionFailedException e) when (e.Reason == KvErrorReason.UniqueViolation)
        {
            return false;
        }
    }

    /// <summary>Two steps claim each name or handle, each for two keys of a tenant that a split cuts in two.</summary>
    private Task<bool> ClaimAsync(RecordingClient actor)
    {
        var number = Interlocked.Increment(ref _claims);
        var member = number % 4 < 2 ? ModelIndex.Handles.Name : ModelIndex.Names.Name;
        var name = $"{member}-{number / 2}";
        return actor.WriteAsync(Claims, IndexHistory.Claim, name, async client =>
            (await Task.WhenAll(TryAsync(client, 'a', name), TryAsync(client, 'z', name.ToUpperInvariant())))
            .Count(hasWon => hasWon));

        Task<bool> TryAsync(KvClient client, char letter, string spelling) => IsUniqueAsync(
            PutAsync(client, $"{Claimants}{letter}{number}", $$"""{"stamp":{{number}},"{{member}}":"{{spelling}}"}"""));
    }

    private Task WriteAsync(KvClient client, Random random)
    {
        var (key, other) = (Pick(random, Keys), Pick(random, Keys));
        return random.Next(12) switch
        {
            0 => client.DeleteAsync(key).AsTask(),
            1 => client.DeleteAsync(
                new KvRange(key, Keys.ElementAtOrDefault(Array.IndexOf(Keys, key) + 2) ?? SecondOfPair)),
            2 or 3 => client.UpdateAsync(key,
                KvUpdate.JsonMergePatch(ModelDocuments.DrawPatch(random.Next, NextStamp(), Indexes))).AsTask(),
            4 or 5 => PutAsync(client, key, Document(), TimeSpan.FromMilliseconds(random.Next(20, 500))),
            6 when key != other => client.Transaction().AcrossRanges()
                .Then(KvOperation.Put(key, Document()), KvOperation.Delete(other)).CommitAsync().AsTask(),
            7 => PutPairAsync(client, FirstOfPair, SecondOfPair),
            8 => PutPairAsync(client, SecondOfPair, FirstOfPair),
            _ => PutAsync(client, key, Document()),
        };

        string Document() => ModelDocuments.Draw(random.Next, NextStamp(), Indexes);
    }

    private static async Task PutAsync(KvClient client, string key, string value, TimeSpan? timeToLive = null) =>
        await client.PutAsync(key, (KvBytes)value, new KvWriteOptions { TimeToLive = timeToLive });

    private async Task PutPairAsync(KvClient client, string first, string second) =>
        await client.Transaction().AcrossRanges().Then(KvOperation.Put(first, PairDocument(ModelDocuments.FirstOfPair)),
            KvOperation.Put(second, PairDocument(ModelDocuments.SecondOfPair))).CommitAsync();

    /// <summary>Both records of the pair have the same handle, which their different tenants permit.</summary>
    private string PairDocument(string name) => $$"""{"stamp":{{NextStamp()}},"name":"{{name}}","handle":"ann"}""";

    private long NextStamp() => Interlocked.Increment(ref _stamps);
}
