using System.Text;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Tests;

/// <summary>A scan and an index query print the state at their start, whatever is written while they print.</summary>
public sealed class SnapshotCommandTests(SingleNode node) : IClassFixture<SingleNode>
{
    /// <summary>The first four records need more than one page.</summary>
    private static readonly int[] Numbers = [1, 2, 3, 4, 8, 9];

    [Theory]
    [InlineData("scan a/", "1 2 3 4 8 9")]
    [InlineData("scan a/ --no-snapshot", "1 2 3 4 7 8")]
    [InlineData("index query a/ rank", "1 2 3 4 8 9")]
    [InlineData("index query a/ rank --no-snapshot", "1 2 3 4 7 8")]
    public async Task Later_writes_are_printed_only_on_request(string command, string expected)
    {
        await using var client = await node.ConnectAsync();
        // An automatic hand-off could refuse the split, or merge the ranges again.
        await client.Cluster.PauseBalancingAsync();

        var name = $"k{Guid.NewGuid():N}";
        await client.Keyspaces.CreateAsync(name);
        var keys = client.Keyspace(name);
        await keys.Indexes.CreateAsync(new("a/", "rank", new KvIndexField("/rank", KvIndexFieldType.Integer)));
        foreach (var number in Numbers) await PutAsync(keys, number);
        await client.Cluster.SplitRangeAsync("a/6", new KvSplitOptions { Keyspace = name });

        var lines = await RunAsync($"{command} --keyspace {name} --timeout 60s", whilePrinting: async () =>
        {
            await keys.DeleteAsync("a/9");
            await PutAsync(keys, 7);
        });

        Assert.Equal(expected, string.Join(' ', lines.Select(line => line["a/".Length])));
    }

    private static async Task PutAsync(KvKeyspace keys, int number)
    {
        var padding = new string('x', number <= 4 ? 400_000 : 0);
        await keys.PutAsync($"a/{number}", $$"""{"rank":{{number}},"padding":"{{padding}}"}""");
    }

    private async Task<string[]> RunAsync(string command, Func<Task> whilePrinting)
    {
        using var output = new PausingOutput(whilePrinting);
        using var error = new StringWriter();
        using var console = new CliConsole(output, error, Stream.Null, _ => null);

        var code = await Kvctl.RunAsync([.. command.Split(' '), "--endpoints", node.Endpoint], console, default);

        Assert.True(code == 0, error.ToString());
        return Encoding.UTF8.GetString(output.ToArray()).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    /// <summary>Blocks the first write until an action has finished, as a slow pipe does.</summary>
    private sealed class PausingOutput(Func<Task> action) : MemoryStream
    {
        public override void Write(byte[] buffer, int offset, int count)
        {
            if (Length == 0) Task.Run(action).GetAwaiter().GetResult();
            base.Write(buffer, offset, count);
        }
    }
}
