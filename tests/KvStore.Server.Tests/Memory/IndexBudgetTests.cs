using KvStore.Client;

namespace KvStore.Server.Tests.Memory;

/// <summary>
/// Tests a real node whose key index is several times larger than its <c>IndexMemoryMebibytes</c> setting.
/// </summary>
public sealed class IndexBudgetTests : IAsyncLifetime
{
    private const int Keys = 20_000, KeysAtOnce = 500;

    private readonly SingleNode _node = new();

    public Task InitializeAsync()
    {
        _node.Options = _node.Options with { IndexMemoryMebibytes = 1 };
        return _node.InitializeAsync();
    }

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_node_compacts_early_pages_its_keys_and_serves_them_after_a_restart()
    {
        await using (var client = await _node.ConnectAsync())
        {
            foreach (var some in Enumerable.Range(0, Keys).Chunk(KeysAtOnce))
                await Task.WhenAll(some.Select(number => client.PutAsync(KeyOf(number), $"{number}").AsTask()));
            await Patiently.UntilAsync(() => PageBytes > 64 << 10, "the older keys are in pages");
            await AssertAllThereAsync(client);
        }

        await _node.StopAsync();
        await _node.InitializeAsync();

        await using var again = await _node.ConnectAsync();
        await AssertAllThereAsync(again);
    }

    private long PageBytes => Directory.EnumerateDirectories(Path.Combine(_node.Options.DataDirectory, "groups"))
        .SelectMany(group => new DirectoryInfo($"{group}/store-1").EnumerateFiles("pages.*")).Sum(file => file.Length);

    private static string KeyOf(int number) => $"a/{(uint)number * 0x9E3779B1:x8}";

    private static async Task AssertAllThereAsync(KvClient client)
    {
        var numbers = Enumerable.Range(0, KeysAtOnce).Select(i => i * (Keys / KeysAtOnce)).ToList();
        var entries = await Task.WhenAll(numbers.Select(number => client.GetAsync(KeyOf(number)).AsTask()));
        Assert.Equal(numbers.Select(number => $"{number}"), entries.Select(entry => entry!.Value.ValueText));
        var scan = client.ScanAsync(KvRange.Prefix("a/"), new KvScanOptions { Content = KvScanContent.KeysOnly });
        Assert.Equal(Keys, await scan.CountAsync());
    }
}
