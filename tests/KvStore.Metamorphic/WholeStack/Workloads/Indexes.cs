using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Documents compete for a few unique names. No name may be taken twice, and queries must match.</summary>
internal sealed class Indexes(StackWorld world) : Workload(world)
{
    private static readonly KvIndexDefinition ByName =
        new("h/user/", "name", new KvIndexField("/name")) { IsUnique = true };

    public override Task PrepareAsync(Caller caller) => caller.Client.Indexes.CreateAsync(ByName);

    public override async Task StepAsync(Caller caller)
    {
        var (client, key, name) = (caller.Client, $"h/user/{World.Random.Next(6)}", $"n{World.Random.Next(8)}");
        var document = $$"""{"name":"{{name}}"}""";
        await caller.DoAsync($"write {key}",
            () => World.Random.Chance(20) ? client.DeleteAsync(key).AsTask() : client.PutAsync(key, document).AsTask(),
            error => error.Reason == KvErrorReason.UniqueViolation);
        var query = await caller.TryAsync($"query {name}",
            () => client.Indexes.QueryAsync(ByName.Prefix, ByName.Name, new() { Equal = [name] }));
        Require(query.Value?.Items is null or [] || (query.Value.Items is [var only] && only.ValueText == document),
            () => $"the query for {name} returned {string.Concat(query.Value!.Items.Select(item => item.ValueText))}");
    }

    public override async Task FinishAsync(KvClient client)
    {
        var stored = await client.ScanAsync(KvRange.Prefix(ByName.Prefix)).Select(each => each.ValueText).ToListAsync();
        var page = await client.Indexes.QueryAsync(ByName.Prefix, ByName.Name);
        var indexed = page.Items.Select(each => each.ValueText).ToList();
        Require(indexed.Count == stored.Count && indexed.SequenceEqual(stored.Distinct().Order(StringComparer.Ordinal)),
            () => $"the index lists {string.Concat(indexed)} for the documents {string.Concat(stored)}");
    }
}
