using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.SdkPeer;

/// <summary>The commands for many keys.</summary>
internal sealed class BulkCommands(Connection connection)
{
    private KvClient Client => connection.Client;

    public async Task DeleteAtomicallyAsync(string prefix) =>
        await Client.Transaction().Then(KvOperation.Delete(KvRange.Prefix(prefix))).CommitAsync();

    public async Task DeleteBetweenAsync(string start, string end) =>
        await Client.Transaction().AcrossRanges().Then(KvOperation.Delete(new KvRange(start, end))).CommitAsync();

    public async Task<string?[]> GetManyAsync(string[] keys) =>
        [.. (await Client.GetManyAsync(keys)).Select(entry => entry?.ValueText)];

    public Task<long> DeleteInStepsAsync(string prefix, KvFence? fence = null) =>
        Client.DeleteInStepsAsync(prefix, new() { Fence = fence });

    public Task<long> DeleteAllInStepsAsync() => Client.DeleteInStepsAsync(KvRange.All);
}
