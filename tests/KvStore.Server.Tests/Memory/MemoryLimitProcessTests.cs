using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Server.Tests.Etcd.Data;
using Xunit.Abstractions;

namespace KvStore.Server.Tests.Memory;

/// <summary>
/// Runs the server as a separate process with a small memory limit, under a load that would need several times as much
/// memory.
/// </summary>
public sealed class MemoryLimitProcessTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const int LimitMebibytes = 320;
    /// <summary>
    /// Makes the keys long. A key with a TTL stays in memory, so long keys fill the node's memory with few writes.
    /// </summary>
    private static readonly string Padding = new('k', 4000);

    private readonly SingleNode _home = new();
    private ServerProgram _server = null!;
    private KvClient _client = null!;

    public async Task InitializeAsync()
    {
        _server = _home.LaunchProcess([$"--MemoryMebibytesMax={LimitMebibytes}", "--LogLevels=fail"]);
        await Patiently.UntilAsync(
            async () => await Record.ExceptionAsync(async () => _client = await _home.ConnectAsync()) is null,
            "the server has started");
    }

    public async Task DisposeAsync()
    {
        await KillAsync();
        await _home.DisposeAsync();
    }

    private async Task KillAsync()
    {
        await _server.DisposeAsync();
        foreach (var line in _server.Output.Concat(_server.Errors)) output.WriteLine(line);
        if (_client is not null) await _client.DisposeAsync();
    }

    /// <summary>
    /// No put sends its last byte until one has been refused. A node that does not count such requests therefore
    /// fails this test, however fast it would store them.
    /// </summary>
    [LinuxFact("the memory figures in /proc")]
    [Trait("Category", "Long")]
    public async Task A_burst_of_puts_below_64_KiB_stays_within_the_limit()
    {
        var value = ByteString.CopyFrom(new byte[60_000]);
        var refused = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var burst = Task.WhenAll(Enumerable.Range(0, 200).Select(async connection =>
        {
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Patiently.Limit };
            return await Task.WhenAll(Enumerable.Range(0, 20).Select(i => TryPutAsync(http, $"{connection}/{i}")));
        }));

        await Patiently.UntilAsync(() => refused.Task.IsCompleted || burst.IsCompleted, "a put is refused");
        var stored = (await burst).Sum(each => each.Count(isStored => isStored));
        Assert.True(refused.Task.IsCompleted, "The node has refused no put.");
        Assert.NotEqual(0, stored);
        await ReportAsync($"after {stored} puts");

        async Task<bool> TryPutAsync(HttpClient http, string key)
        {
            var began = Stopwatch.GetTimestamp();
            using var request = GrpcContent.Request($"{_home.Endpoint}/kvstore.v1.Kv/Put",
                new Protocol.V1.PutRequest { Key = ByteString.CopyFromUtf8(key), Value = value }, 1, refused.Task);
            try
            {
                using var response = await http.SendAsync(request);
                var status = Enum.Parse<StatusCode>(response.Headers.Concat(response.TrailingHeaders)
                    .Single(header => header.Key == "grpc-status").Value.Single());
                if (status == StatusCode.OK) return true;
                Assert.Equal(StatusCode.ResourceExhausted, status);
                refused.TrySetResult();
                return false;
            }
            catch (Exception e) when (e is HttpRequestException or TaskCanceledException { InnerException: null }
                && Stopwatch.GetElapsedTime(began) >= TimeSpan.FromSeconds(5))
            {
                // On a busy machine, the node resets a request that takes 10 s. Kestrel also closes a connection on
                // which data of a refused request still arrives after 5 s.
                return false;
            }
        }
    }

    [LinuxFact("the memory figures in /proc")]
    [Trait("Category", "Long")]
    public async Task A_node_takes_the_etcd_keyspaces_that_fit_and_restarts_with_them()
    {
        const int Fitting = 9;
        for (var i = 0; i < Fitting; i++) await CreateAsync(i);
        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => CreateAsync(Fitting));
        Assert.Contains("node 1 has memory for only 13 data groups", refusal.Message, StringComparison.Ordinal);

        await KillAsync();
        await InitializeAsync();

        await _client.Keyspaces.DropAsync("etcd0");
        await CreateAsync(Fitting);
        Assert.NotNull(await _client.Keyspace("etcd1").GetAsync("key"));
        Assert.Equal(KvMemoryLevel.Normal, (await MemoryAsync()).Level);
        await ReportAsync("after the restart");

        async Task CreateAsync(int number)
        {
            await _client.Keyspaces.CreateAsync($"etcd{number}", new() { IsEtcd = true });
            await _client.Keyspace($"etcd{number}").PutAsync("key", "1");
        }
    }

    [LinuxFact("the memory figures in /proc")]
    [Trait("Category", "Long")]
    public async Task Watchers_that_do_not_read_and_growing_keys_never_exceed_the_limit()
    {
        await StallWatchersAsync();

        // The node may refuse writes until it has collected the watchers' buffers.
        await Patiently.UntilAsync(async () => await MemoryAsync() is { Level: < KvMemoryLevel.NearlyFull } memory
            && memory.BytesByUse["watches"] < 1 << 20, "the node accepts writes");
        var refusal = await FillAsync();
        Assert.Equal(KvErrorReason.MemoryFull, refusal.Reason);
        Assert.NotNull(await _client.GetAsync($"fill/0/{Padding}"));
        await _client.DeleteAsync(KvRange.Prefix("fill/"));
        await _client.PutAsync("after", "1");
        await ReportAsync("after the deletion");
    }

    /// <summary>
    /// Opens 1,000 watches that are never read, and waits until the node is short of memory. Each watch needs its own
    /// copy of a 1 MiB value, which would take about 1 GiB in total.
    /// </summary>
    private async Task StallWatchersAsync()
    {
        using var channel = EtcdNode.Dial(_home.Endpoint);
        var etcd = new EtcdCaller(channel.CreateCallInvoker());
        var first = await etcd.PutAsync("watched", new string('x', 1 << 20));
        var streams = Enumerable.Range(0, 20).Select(_ => etcd.Watch()).ToList();
        foreach (var stream in streams)
            for (var i = 0; i < 50; i++) await stream.SendAsync(EtcdWatchCall.Of(EtcdCaller.Key("watched"), first));
        await Patiently.UntilAsync(async () => (await MemoryAsync()).Level > KvMemoryLevel.Normal, "memory is short");
        await ReportAsync("with stalled watchers");
        foreach (var stream in streams) stream.Dispose();
    }

    private async Task<KvException> FillAsync()
    {
        var options = new KvWriteOptions { TimeToLive = TimeSpan.FromHours(1), Timeout = TimeSpan.FromSeconds(3) };
        for (var next = 0; next < 100_000; next += 100)
        {
            try
            {
                await Task.WhenAll(Enumerable.Range(next, 100)
                    .Select(i => _client.PutAsync($"fill/{i}/{Padding}", "", options).AsTask()));
            }
            catch (KvException refusal) when (refusal.Reason != KvErrorReason.None)
            {
                await ReportAsync($"after {next} keys");
                return refusal;
            }
            catch (KvTimeoutException)
            {
                // A timeout on a busy machine must not stop the load before the node starts to refuse writes.
                continue;
            }
        }
        throw new InvalidOperationException("The node has stored more than its limit without refusing a write.");
    }

    private async Task<KvMemoryStatus> MemoryAsync() =>
        (await _client.Cluster.StatusAsync(_home.Options.ClientAddress)).Memory!;

    private async Task ReportAsync(string moment)
    {
        var memory = await MemoryAsync();
        _server.Process.Refresh();
        var peak = _server.Process.PeakWorkingSet64 >> 20;
        output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{moment}: peak {peak} MiB, {memory.Level}, ")
            + string.Join(' ', memory.BytesByUse.Select(use => $"{use.Key}={use.Value >> 20}")));
        // File-backed pages do not count, because the kernel evicts them before it kills a process for lack of memory.
        var files = File.ReadLines($"/proc/{_server.Process.Id}/status")
            .Single(line => line.StartsWith("RssFile:", StringComparison.Ordinal));
        var fileMebibytes = long.Parse(files["RssFile:".Length..^"kB".Length], CultureInfo.InvariantCulture) >> 10;
        Assert.InRange(peak - fileMebibytes, 0, LimitMebibytes - 1);
    }
}
