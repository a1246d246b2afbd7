using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Linearizability.Indexes;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Documents compete for a few names, which are unique under one prefix or within each tenant. No name may be taken
/// twice, and queries must match. Each tenant's owner has the same name, which must never be refused.
/// </summary>
internal sealed class Indexes(StackWorld world) : Workload(world)
{
    /// <summary>The prefix of the per-tenant index, and the first of the two segments of each tenant.</summary>
    public const string Prefix = "m/", Region = "eu/", Tenants = Prefix + Region;

    private const string Users = "user/";

    private static readonly KvIndexField Name = new("/name");
    private static readonly KvIndexDefinition Global = new($"h/{Users}", "name", Name) { IsUnique = true },
        Local = new(Prefix, "name", KvIndexField.Tenant(segments: 2, Users), Name) { IsUnique = true };
    private static readonly KvIndexDefinition[] All = [Global, Local];

    private readonly NameClaims _claims = new(world);

    public override async Task PrepareAsync(Caller caller)
    {
        foreach (var index in All) await caller.Client.Indexes.CreateAsync(index);
        await caller.Client.PutAsync($"{Tenants}t/logo", ModelDocuments.Malformed);
    }

    public override async Task StepAsync(Caller caller)
    {
        var tenant = World.Random.Chance(70) ? World.Random.Pick(ModelIndex.Tenants) : null;
        var (index, folder) = tenant is null ? (Global, $"h/{Users}") : (Local, $"{Tenants}{tenant}/{Users}");
        var (client, number) = (caller.Client, World.Random.Next(6));
        var (key, isOwner) = ($"{folder}{number}", number == 0);
        var name = isOwner ? "owner" : $"n{World.Random.Next(6)}";
        var document = $$"""{"name":"{{name}}"}""";
        var (deletes, began) = (!isOwner && World.Random.Chance(20), World.Now);
        var record = _claims.Begin(key, deletes ? null : folder + name);
        caller = caller.For(new CallNeeds(CallKind.Write, KvRange.Prefix(folder)));
        var write = await caller.DoAsync($"write {key}",
            () => deletes ? client.DeleteAsync(key).AsTask() : client.PutAsync(key, document).AsTask(),
            error => !deletes && error.Reason == KvErrorReason.UniqueViolation
                && Excuses.Because("another document has the name", _claims.MayBeTaken(folder + name, key, began)));
        record(write);
        var query = await caller.TryAsync($"query {name} in {folder}", () => client.Indexes.QueryAsync(index.Prefix,
            index.Name, new() { Equal = tenant is null ? [name] : [Region + tenant, name] }));
        Require(query.Value?.Items switch
        {
            null => true,
            [] => !(isOwner && write.IsDone),
            [var only] => PlaceOf(only) == folder + document,
            _ => false,
        }, () => $"the query for {name} in {folder} returned [{Describe(query.Value!.Items)}]");
    }

    public override async Task FinishAsync(KvClient client)
    {
        foreach (var index in All)
        {
            var definition = (await client.Indexes.DescribeAsync(index.Prefix, index.Name)).Definition;
            Require(definition.Equals(index), () => $"the index on {index.Prefix} has another definition");
            var stored = await client.ScanAsync(KvRange.Prefix(index.Prefix))
                .Where(each => each.KeyText.Contains(Users, StringComparison.Ordinal)).ToListAsync();
            var indexed = (await client.Indexes.QueryAsync(index.Prefix, index.Name)).Items;
            var expected = stored.Select(PlaceOf).Distinct().Order(StringComparer.Ordinal);
            Require(indexed.Count == stored.Count && indexed.Select(PlaceOf).SequenceEqual(expected),
                () => $"the index lists [{Describe(indexed)}] for the documents [{Describe(stored)}]");
            var found = await client.Indexes.VerifyAsync(index.Prefix, index.Name);
            Require((found.ProblemCount, found.Entries) == (0, stored.Count),
                () => $"the index on {index.Prefix} should have {stored.Count} entries, but has {found}");
        }
    }

    public override Task CheckCopyAsync(KvClient client) => FinishAsync(client);

    /// <summary>Returns a text that sorts like the record's index entry.</summary>
    private static string PlaceOf(KvEntry record) => record.KeyText[..^1] + record.ValueText;

    private static string Describe(IEnumerable<KvEntry> records) =>
        string.Join(", ", records.Select(each => $"{each.KeyText}={each.ValueText}"));
}
