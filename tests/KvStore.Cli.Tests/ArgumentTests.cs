using System.CommandLine;
using KvStore.Cli.Platform;

namespace KvStore.Cli.Tests;

/// <summary>
/// Arguments that are data are preserved byte for byte, and a misspelt option is not treated as data.
/// </summary>
public sealed class ArgumentTests : IClassFixture<SingleNode>
{
    /// <summary>"café" in Latin-1, and a word that differs from it only in the last letter.</summary>
    private static readonly byte[] Latin1 = [0x63, 0x61, 0x66, 0xE9], Other = [0x63, 0x61, 0x66, 0xE8];

    private readonly SingleNode _node;

    public ArgumentTests(SingleNode node) => _node = node;

    [Theory]
    [InlineData("scan --keysonly", "unknown option --keysonly, did you mean --keys-only?")]
    [InlineData("scan --keys", "unknown option --keys, did you mean --keys-only?")]
    [InlineData("put a --leese=7", "unknown option --leese, did you mean --lease?")]
    [InlineData("get --qurom a", "unknown option --qurom, did you mean --quorum?")]
    [InlineData("get a --timout 1s", "unknown option --timout, did you mean --timeout?")]
    [InlineData("cas a --absnet 1", "unknown option --absnet, did you mean --absent?")]
    [InlineData("cluster status --frobnicate", "unknown option --frobnicate")]
    [InlineData("lease grant --nera a 3s", "unknown option --nera, did you mean --near?")]
    [InlineData("lock a --tll 3s -- true", "unknown option --tll, did you mean --ttl?")]
    [InlineData("local up --node 1", "unknown option --node, did you mean --nodes?")]
    public async Task A_misspelt_option_is_no_data(string command, string says)
    {
        var run = await CliRun.OfAsync(command.Split(' '));
        Assert.Equal((2, ""), (run.ExitCode, run.Output));
        Assert.StartsWith($"kvctl: {says}\n", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("put k @daily", "@daily")]
    [InlineData("put k -7", "-7")]
    [InlineData("put k -- --keysonly", "--keysonly")]
    [InlineData("put --timeout 10s -- k --timeout", "--timeout")]
    [InlineData("cas k --absent @daily", "@daily")]
    public async Task What_looks_like_something_else_is_data(string command, string value)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        Assert.Equal((0, ""), await CodeAndErrorAsync(command.Split(' '), cluster.Addresses[1]));
        Assert.Equal(value + "\n", (await CliRun.OfAsync(["get", "k"], cluster.Addresses[1])).Output);
    }

    [Fact]
    public async Task A_key_in_another_encoding_is_that_key()
    {
        var node = _node.Endpoint;
        Assert.Equal((0, ""), await CodeAndErrorAsync(["put", ByteText.Of(Latin1), "1"], node));
        Assert.Equal((0, ""), await CodeAndErrorAsync(["put", ByteText.Of(Other), ByteText.Of(Latin1)], node));
        Assert.Equal(
            (byte[])[.. Other, (byte)'\t', .. Latin1, (byte)'\n', .. Latin1, (byte)'\t', (byte)'1', (byte)'\n'],
            (await CliRun.OfAsync(["scan", ByteText.Of(Latin1.AsSpan(0, 3))], node)).OutputBytes);
        Assert.Equal("636166e8\n636166e9\n",
            (await CliRun.OfAsync(["scan", "636166", "--keys-only", "--key-encoding", "hex"], node)).Output);
        Assert.Equal("1\n", (await CliRun.OfAsync(["get", "Y2Fm6Q==", "--key-encoding", "base64"], node)).Output);
        Assert.Contains("  636166e9\t1\n",
            (await CliRun.OfAsync(
                ["txn", "--when", "exists(636166e9)", "--then", "get 636166e9", "--key-encoding", "hex"], node)).Output,
                StringComparison.Ordinal);
        Assert.Equal((3, "kvctl: key '0xff' does not exist\n"),
            await CodeAndErrorAsync(["get", ByteText.Of([0xFF])], node));
        Assert.Equal((2, "kvctl: key 'xyz' is not valid for --key-encoding hex\n"),
            await CodeAndErrorAsync(["get", "xyz", "--key-encoding", "hex"], node));
    }

    [Theory]
    [InlineData("lock", "NAME must be UTF-8, but is 0x636166e9")]
    [InlineData("get k --keyspace", "--keyspace must be UTF-8, but is 0x636166e9")]
    public async Task Names_are_text(string command, string says) =>
        Assert.StartsWith($"kvctl: {says}\n",
            (await CliRun.OfAsync([.. command.Split(' '), ByteText.Of(Latin1)])).Error, StringComparison.Ordinal);

    [Fact]
    public void No_byte_is_lost_as_text()
    {
        foreach (var bytes in (byte[][])[[], Latin1, "é€😀"u8.ToArray(), [0xED, 0xB2, 0x80], [0xF0, 0x9F, 0x98, 0x41],
            [.. Enumerable.Range(0, 256).Select(i => (byte)i)]])
            Assert.Equal(bytes, ByteText.Bytes(ByteText.Of(bytes)));
        Assert.Equal("\uFFFD", ByteText.Of("\uFFFD"u8));
    }

    [Fact]
    public void The_systems_command_line_gives_the_arguments_back() =>
        Assert.Equal(["put", ByteText.Of(Latin1), ""],
            ProcessArguments.Last([.. "dotnet\0kvctl.dll\0put\0"u8, .. Latin1, 0, 0], 3));

    [Theory]
    [InlineData("")]
    [InlineData(" ")]
    public void An_empty_variable_is_none(string given)
    {
        var options = new GlobalOptions();
        var root = new RootCommand();
        options.AddTo(root);
        Assert.Equal(EndpointsOf(null), EndpointsOf(given));
        Assert.Equal("127.0.0.1:1", EndpointsOf("127.0.0.1:1"));

        string EndpointsOf(string? variable) =>
            options.Read(root.Parse(""),
                new CliConsole(Stream.Null, TextWriter.Null, Stream.Null,
                    name => name == GlobalOptions.EndpointsVariable ? variable : null)).Endpoints;
    }

    [Theory]
    [InlineData("get")]
    [InlineData("scan")]
    [InlineData("put a")]
    public async Task Half_of_a_surrogate_pair_is_refused_with_its_place(string command)
    {
        var run = await CliRun.OfAsync([.. command.Split(' '), "a😀\uD83D"]);
        Assert.Equal(2, run.ExitCode);
        Assert.Contains("character 4, U+D83D, is half of a surrogate pair", run.Error, StringComparison.Ordinal);
    }

    private static async Task<(int, string)> CodeAndErrorAsync(string[] arguments, string node)
    {
        var run = await CliRun.OfAsync(arguments, node);
        return (run.ExitCode, run.Error);
    }
}
