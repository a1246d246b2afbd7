using KvStore.Jepsen.Apis;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Tests the limits of atomic updates: the size and depth of a document, the operations of a patch, and the bytes that
/// one transaction processes.
/// </summary>
internal sealed class UpdateSizes : ILimit
{
    private const string Key = "updates/document";

    public Task FillAsync(LimitClients clients) =>
        clients.Apis.EachAsync<IPatchApi>(NodeApis.DefaultKeyspace, FillAsync);

    private static async Task FillAsync(IPatchApi api)
    {
        await MergeAsync(new string('[', 64) + new string(']', 64));
        await ExpectAsync(Precondition, "64", () => MergeAsync(new string('[', 65) + new string(']', 65)));
        await PatchAsync(1000);
        await ExpectAsync(Invalid, "1000", () => PatchAsync(1001));

        // One-digit elements make the parser allocate the most memory for each byte of the document.
        var largest = $"[10{string.Concat(Enumerable.Repeat(",0", (1 << 19) - 2))}]";
        await MergeAsync(largest);
        await ExpectAsync(Precondition, "1048576", () => MergeAsync(largest + " "));
        await PatchAsync(15);
        await ExpectAsync(Precondition, "16777216", () => PatchAsync(16));

        Task MergeAsync(string patch) => api.MergeAsync(Key, patch);

        Task PatchAsync(int operations) => api.PatchAsync(Key,
            $"[{string.Join(',', Enumerable.Repeat("""{"op":"replace","path":"/0","value":10}""", operations))}]");
    }
}
