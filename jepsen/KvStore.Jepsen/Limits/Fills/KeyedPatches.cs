using KvStore.Jepsen.Apis;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Patches a large document, each time with a new idempotency key. All patches must succeed, although the copies of the
/// document would not fit into the space for idempotency keys.
/// </summary>
internal sealed class KeyedPatches : ILimit
{
    private const string Key = "z/patched";

    public Task FillAsync(LimitClients clients) => clients.Apis.EachAsync<HttpAdapter>(async http =>
    {
        await http.MergeAsync(Key, $$"""{"text":"{{new string('x', 900_000)}}"}""");
        for (var i = 0; i < clients.Sizes.GroupMebibytes; i++)
            await http.MergeOnceAsync(Key, $$"""{"number":{{i}}}""", $"patch-{i}");
    });
}
