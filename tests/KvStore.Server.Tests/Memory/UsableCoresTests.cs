using KvStore.Client;
using KvStore.Server.Platform;
using KvStore.Tests;

namespace KvStore.Server.Tests.Memory;

public sealed class UsableCoresTests : IAsyncLifetime
{
    private readonly SingleNode _home = new();

    public static TheoryData<int> ProcessorCounts => new(((int[])[192, 64, 16, 3, 1])[..TestSize.Of(1, 5)]);

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _home.DisposeAsync();

    [Theory]
    [InlineData(1, 256, 1), InlineData(2, 100, 2), InlineData(64, 256, 2), InlineData(64, 1024, 14)]
    [InlineData(8, 1024, 8), InlineData(64, 8192, 64), InlineData(384, 1 << 20, 384)]
    public void A_node_uses_the_cores_for_which_it_has_memory(int processors, long mebibytes, int usable) =>
        Assert.Equal(usable, UsableCores.Of(processors, mebibytes << 20));

    [Theory, MemberData(nameof(ProcessorCounts))]
    [Trait("Category", "Long")]
    public async Task The_smallest_node_takes_writes_beside_many_lists_with_any_number_of_CPUs(int processors)
    {
        // The smallest limit is 256 MiB. This server runs on the .NET runtime, and needs more than the native program.
        await using var server = _home.LaunchProcess([$"--MemoryMebibytesMax={256 + 48}", "--DataGroups=1"],
            new() { ["DOTNET_PROCESSOR_COUNT"] = $"{processors}" });
        await server.SaysAsync("serves clients on");
        await using var client = await _home.ConnectAsync();
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => client.PutAsync($"k/{i}", new byte[10_000]).AsTask()));

        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Patiently.Limit };
        var keys = new Uri($"{_home.Endpoint}/v1/keyspaces/default/keys?prefix=k/&limit=100");
        await Task.WhenAll(Enumerable.Range(0, 32).Select(async _ =>
        {
            for (var i = 0; i < 4; i++) await http.GetByteArrayAsync(keys);
        }));

        // A node with two CPUs has about 40 threads. Each further usable core adds more than two.
        server.Process.Refresh();
        Assert.InRange(server.Process.Threads.Count, 1, 100);
        var status = await client.Cluster.StatusAsync(_home.Options.ClientAddress);
        Assert.InRange(status.Memory!.Level, KvMemoryLevel.Normal, KvMemoryLevel.Tight);
        await client.PutAsync("after", "1");
    }
}
