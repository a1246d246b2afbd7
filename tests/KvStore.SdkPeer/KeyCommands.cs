using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Recipes;

namespace KvStore.SdkPeer;

internal sealed class KeyCommands(Connection connection)
{
    private KvClient Client => connection.Client;

    public static string TupleKey(string kind, string text) => KvKey.Of("n", kind switch
    {
        "bool" => (KvKeyPart)bool.Parse(text),
        "date" => DateOnly.Parse(text, CultureInfo.InvariantCulture),
        "double" => double.Parse(text, CultureInfo.InvariantCulture),
        "uuid" => Guid.Parse(text),
        "integer" when text.StartsWith('-') => long.Parse(text, CultureInfo.InvariantCulture),
        "integer" => ulong.Parse(text, CultureInfo.InvariantCulture),
        "decimal" => decimal.Parse(text, CultureInfo.InvariantCulture),
        "time" => DateTimeOffset.Parse(text, CultureInfo.InvariantCulture),
        "bytes" => Convert.FromHexString(text),
        _ => text,
    }).ToString();

    public static string EncodeAgain(string key)
    {
        var parsed = KvKey.Parse(key);
        return KvKey.Of(parsed.Name, [.. Enumerable.Range(1, parsed.Count - 1).Select(i => parsed[i])]).ToString();
    }

    public async Task<ulong> PutAsync(string key, string value, ulong? revision = null, double? ttl = null,
        bool keepTtl = false, string lease = "0", KvFence? fence = null)
    {
        var options = new KvWriteOptions
        {
            TimeToLive = Connection.Seconds(ttl), KeepTimeToLive = keepTtl, Fence = fence,
            Lease = new KvLeaseId(ulong.Parse(lease, NumberStyles.HexNumber, CultureInfo.InvariantCulture)),
        };
        if (revision is not { } expected) return (await Client.PutAsync(key, value, options)).Revision;
        var swap = await Client.CompareAndSwapAsync(key,
            expected == 0 ? KvExpectation.Absent : KvExpectation.ModRevision(expected), value, options);
        return swap.Swapped ? swap.Revision : throw new KvPreconditionFailedException("The key has another revision.");
    }

    public async Task<string?> GetAsync(string key, string? consistency = null) => await Client.GetStringAsync(key,
        consistency is null ? null : new KvReadOptions { Consistency = Enum.Parse<KvConsistency>(consistency, true) });

    public async Task<bool> DeleteAsync(string key) => (await Client.DeleteAsync(key)).Existed;

    public async Task<double?> TtlOfAsync(string key) => (await Client.GetAsync(key))?.TimeToLive?.TotalSeconds;

    public Task<bool> SetTtlAsync(string key, double? ttl) => Client.SetTimeToLiveAsync(key, Connection.Seconds(ttl));

    public async Task<long> IncrementAsync(string key) => (await Client.IncrementAsync(key)).Value;

    public Task<object?[]> StartInOrderAsync(string key, string[] calls, int[] numbers) =>
        Task.WhenAll(calls.Zip(numbers, async Task<object?> (call, number) => call switch
        {
            "put" => await PutAsync(key, $"{number}") > 0,
            "increment" => (await Client.IncrementAsync(key, number)).Value,
            "delete" => await DeleteAsync(key),
            "set_ttl" => await SetTtlAsync(key, number),
            _ => await GetAsync(key),
        }));

    public async Task<string> ReserveAsync(string key, long maximum) =>
        $"{(await Client.UpdateAsync(key, KvUpdate.Increment(maximum: maximum))).Number}";

    public async Task<JsonElement> MergeAsync(string key, JsonElement patch)
    {
        await Client.UpdateAsync(key, KvUpdate.JsonMergePatch(patch.GetRawText()));
        return await Client.GetValueAsync<JsonElement>(key);
    }

    public async Task<string[]> ScanAsync(string prefix, long limit = 0, bool reverse = false, int pageSize = 0)
    {
        var order = reverse ? KvScanOrder.Descending : KvScanOrder.Ascending;
        return await Client.ScanAsync(prefix, new KvScanOptions { PageSize = pageSize, Limit = limit, Order = order })
            .Select(entry => entry.KeyText).ToArrayAsync();
    }

    public async Task<object?[]> PageAsync(string prefix, int limit, string? cursor = null)
    {
        var page = await Client.ScanPageAsync(prefix, limit, cursor);
        return [page.Items.Select(entry => entry.KeyText), page.NextCursor];
    }

    public Task<long> CountAsync(string prefix) => Client.CountAsync(prefix);

    public async Task<IEnumerable<string>> StoreAndReadAsync(string keyHex)
    {
        KvBytes key = Convert.FromHexString(keyHex);
        await Client.PutAsync(key, key);
        KvBytes[] read =
        [
            (await Client.GetAsync(key))!.Value.Value, (await Client.ScanAsync(KvRange.Single(key)).SingleAsync()).Key,
            (await Client.GetAsync(new List<KvBytes> { key }))[0]!.Value.Value,
        ];
        return read.Select(bytes => Convert.ToHexStringLower(bytes.Span));
    }

    public Task CreateKeyspaceAsync(string name) => Client.Keyspaces.CreateAsync(name);

    public Task DropKeyspaceAsync(string name) => Client.Keyspaces.DropAsync(name);

    public async Task<bool> AcquirePermitAsync(string name, int limit) =>
        (await new KvRateLimiter(Client, name, limit, TimeSpan.FromSeconds(8e9)).TryAcquireAsync()).Granted;

    public async Task CopyJsonAsync(string source, string target) =>
        await Client.PutAsync(target, (await Client.GetValueAsync<JsonObject>(source))!);

    public async Task PutJsonKeepingTtlAsync(string key, int value) =>
        await Client.PutAsync(key, value, new KvWriteOptions { KeepTimeToLive = true });

    public async Task<bool> AddToOrderAsync(string key)
    {
        if (await Client.GetValueAsync<Order>(key) is not { } order) return false;
        await Client.PutAsync(key, order with { Count = order.Count + 1 });
        return true;
    }

    private sealed record Order(string Item, int Count);
}
