using KvStore.Client;
using KvStore.Server.Hosting;

namespace KvStore.Server.Tests.EndToEnd;

public sealed class BulkLoadTests : IAsyncLifetime
{
    private const int Keys = 512, Unlimited = int.MaxValue;
    private readonly SingleNode _node = new();

    public Task InitializeAsync() => _node.InitializeAsync();

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_bulk_load_limits_no_background_work_and_completes_beside_other_writes()
    {
        var (admission, start) = (_node.Server.Node!.Admission, new BootTimeSource().Now);
        await using var bulk = await _node.ConnectAsync(transport: KvTransport.Bulk);
        await LoadAsync(bulk, "first/");
        Assert.Equal(Unlimited, admission.PieceBytes(Unlimited, start));

        await using var client = await _node.ConnectAsync();
        await client.PutAsync("other", "1");
        Assert.NotEqual(Unlimited, admission.PieceBytes(Unlimited, start));
        await LoadAsync(bulk, "second/");
        Assert.Equal(Keys, await client.ScanAsync(KvRange.Prefix("second/")).CountAsync());
    }

    private static Task LoadAsync(KvClient client, string prefix) => Task.WhenAll(
        Enumerable.Range(0, Keys).Select(i => client.PutAsync($"{prefix}{i}", new byte[1024]).AsTask()));
}
