using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Cli.Streams;
using KvStore.Protocol.V1;

namespace KvStore.Cli.Tests.Diagnostics;

public sealed class TopAndSlowCommandTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task Both_commands_name_a_locked_key_as_text_and_as_json()
    {
        const string key = "a/\e[2J";
        await RunAsync("put", key, "1");
        using var channel = GrpcChannel.ForAddress(node.Endpoint);
        await new Kv.KvClient(channel).ReserveKeysAsync(
            new ReserveKeysRequest { Intervals = { new KeyInterval { Key = ByteString.CopyFromUtf8(key) } } });
        await RunAsync("put", key, "2");

        var top = JsonDocument.Parse(await RunAsync("top", "-o", "json", "--window", "30s")).RootElement;
        Assert.Equal(key, top.GetProperty("keys")[0].GetProperty("key").GetString());
        Assert.Equal(key, top.GetProperty("contended_keys")[0].GetProperty("key").GetString());
        Assert.Equal("a/", top.GetProperty("largest_prefixes")[0].GetProperty("prefix").GetString());
        Assert.Equal(0, top.GetProperty("missing").GetArrayLength());
        var call = JsonDocument.Parse(await RunAsync("slow", "-o", "json")).RootElement.GetProperty("calls")
            .EnumerateArray().Last(each => each.GetProperty("lock_wait_ms").GetDouble() > 0);
        Assert.Equal("reservation", call.GetProperty("lock").GetProperty("kind").GetString());

        var text = await RunAsync("top", "--sort", "lock-wait") + await RunAsync("slow");
        Assert.Matches(@"(?s)on 1 of 1 nodes\n.*anonymous.*CONTENDED_KEY.*LARGEST_PREFIX.*LOCK_WAIT.* put ", text);
        Assert.DoesNotContain('\e', text);
        Assert.StartsWith("No slow calls.", await RunAsync("slow", "--min", "1h"), StringComparison.Ordinal);
        Assert.StartsWith("0 ops/s", await RunAsync("top", "--keyspace", "etcd"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task On_a_terminal_the_view_is_redrawn_until_it_is_interrupted()
    {
        using var interrupt = new CancellationTokenSource();
        using var screen = new Screen(interrupt);
        using var console = new CliConsole(screen, TextWriter.Null, Stream.Null, _ => null);
        string[] args = ["top", "--endpoints", node.Endpoint, "--interval", "10ms", "--limit", "3"];
        Assert.Equal(0, await Kvctl.RunAsync(args, console, interrupt.Token));
        Assert.True(screen.Frames >= 2);
    }

    [Theory]
    [InlineData("--sort: 'size' is not an order", "top", "--sort", "size")]
    [InlineData("--window must be at most 30s", "top", "--window", "1m")]
    [InlineData("--limit must be from 1 to 1000", "top", "--limit", "0")]
    [InlineData("--depth must be from 1 to 16", "top", "--depth", "17")]
    [InlineData("--once cannot be combined", "top", "--once", "--interval", "1s")]
    [InlineData("--limit must not be negative", "slow", "--limit", "-1")]
    public async Task A_bad_option_is_named(string message, params string[] args)
    {
        var run = await CliRun.OfAsync(args, node.Endpoint);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
        Assert.Equal((int)ExitCode.Usage, run.ExitCode);
    }

    private async Task<string> RunAsync(params string[] args)
    {
        var run = await CliRun.OfAsync(args, node.Endpoint);
        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        return run.Output;
    }

    private sealed class Screen(CancellationTokenSource interrupt) : MemoryStream, IOutputDevice
    {
        public bool IsTerminal => true;

        public int Frames => Encoding.UTF8.GetString(ToArray()).Split("\e[H\e[J").Length - 1;

        public override void Flush()
        {
            if (Frames == 2 && !interrupt.IsCancellationRequested) interrupt.Cancel();
        }
    }
}
