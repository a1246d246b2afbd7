using KvStore.Client;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>A running node's directory is copied, and a link to the copy takes its place.</summary>
public sealed class ReplacedDirectoryTests : IAsyncLifetime
{
    private const string Moving = "directories that move while their files are open";

    private readonly SingleNode _node = new();

    public Task InitializeAsync()
    {
        _node.Options = _node.Options with { DataGroups = 1, WalSegmentMebibytes = 1, CheckpointLogMebibytes = 1 };
        return _node.InitializeAsync();
    }

    public Task DisposeAsync() => _node.DisposeAsync();

    [LinuxFact(Moving)]
    public Task A_crash_loses_no_acknowledged_write() => ReplaceAsync(valueBytes: 100, _node.CrashAsync);

    /// <summary>The values cause checkpoints both before and after the link takes effect.</summary>
    [LinuxFact(Moving)]
    [Trait("Category", "Long")]
    public Task A_stop_loses_no_checkpoint() => ReplaceAsync(valueBytes: 100_000, _node.StopAsync);

    private async Task ReplaceAsync(int valueBytes, Func<Task> end)
    {
        var (data, value) = (_node.Options.DataDirectory, new string('v', valueBytes));
        var written = 0;
        await using (var client = await _node.ConnectAsync())
        {
            await PutAsync(client, count: 3);
            Copy(data, $"{data}.copy");
            await PutAsync(client, count: 25);

            Directory.CreateSymbolicLink($"{data}.link", $"{data}.copy");
            Directory.Move(data, $"{data}.old");
            Directory.Move($"{data}.link", data);
            await PutAsync(client, count: 25);
        }

        await end();
        await _node.InitializeAsync();

        await using var reader = await _node.ConnectAsync();
        var entries = await reader.ScanAsync(KvRange.All).ToListAsync();
        Assert.Equal(written, entries.Count(entry => entry.Value.Length == valueBytes));

        async Task PutAsync(KvClient client, int count)
        {
            for (var i = 0; i < count; i++) await client.PutAsync($"k{written++}", value);
        }
    }

    /// <summary>Uses cp, because .NET refuses to copy a file that is locked.</summary>
    private static void Copy(string from, string to)
    {
        using var copying = System.Diagnostics.Process.Start("cp", ["-a", from, to]);
        copying.WaitForExit();
    }
}
