using System.Text.Json;
using System.Text.RegularExpressions;
using KvStore.Backup;
using KvStore.Cli.Streams;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary><c>kvctl change-feed</c> on the encrypted continuous backup of a real node.</summary>
public sealed partial class ChangeFeedCommandTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-feed-").FullName;

    private string Backups => Path.Combine(_home, "backups");

    private string KeyFile => Path.Combine(_home, "key");

    private string[] Command => ["change-feed", Backups, "--key-file", KeyFile, "--prefix", "user/"];

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    public async Task It_prints_the_stored_state_and_the_changes_and_resumes()
    {
        await using var client = await node.ConnectAsync();
        await client.PutAsync("user/1", "ada");
        await File.WriteAllTextAsync(KeyFile, Convert.ToBase64String(new byte[32]));
        using var store = new KvBackupStore(Backups, new() { EncryptionKey = new byte[32] });
        Directory.CreateDirectory(Backups);

        await SaveAsync(store, client);
        var stored = await RunAsync(Command);
        await client.PutAsync((byte[])[.. "user/"u8, 0xff], new byte[] { 0xfe, 0 });
        await client.PutAsync("other", "1");
        await client.DeleteAsync("user/1");
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        await client.PutAsync("user/2", "", new KvWriteOptions { Lease = lease });
        await client.Leases.RevokeAsync(lease);
        await SaveAsync(store, client);
        var resumed = await RunAsync([.. Command, "--resume", FieldOf(stored[^1], "position")]);
        var dated = await RunAsync([.. Command, "--from", FieldOf(stored[^1], "time")]);

        Assert.Equal(["""{"event":"reset"}""", """{"event":"put","key":"user/1","value":"ada","version":1}"""],
            EventsOf(stored));
        Assert.Equal(
        [
            """{"event":"put","key_base64":"dXNlci//","value_base64":"/gA=","version":1,DATED}""",
            """{"event":"delete","key":"user/1",DATED}""",
            """{"event":"delete","cause":"lease_ended","key":"user/2",DATED}""",
        ], EventsOf(resumed).Where(line => !line.Contains("\"lease\":", StringComparison.Ordinal)));
        Assert.Equal(EventsOf(resumed), EventsOf(dated));
        Assert.Empty(await RunAsync([.. Command, "--resume", FieldOf(resumed[^1], "position")]));

        await AssertEndsWithItsReaderAsync();
        await AssertRefusalsAsync(FieldOf(resumed[^1], "position"), client);
    }

    /// <summary>Runs the backup until the feed has a checkpoint after the present time.</summary>
    private static async Task SaveAsync(KvBackupStore store, KvClient client)
    {
        var now = DateTimeOffset.UtcNow;
        using var stop = new CancellationTokenSource();
        var backup = store.RunContinuousBackupAsync(client, new() { Interval = TimeSpan.FromSeconds(0.5) }, stop.Token);
        var saved = store.ReadChangeFeedAsync(new() { Follow = true }, stop.Token)
            .FirstAsync(batch => batch.Checkpoint?.Time > now).AsTask();

        await await Task.WhenAny(saved, backup).WaitAsync(TimeSpan.FromMinutes(5));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => backup);
    }

    private static async Task<string[]> RunAsync(string[] arguments)
    {
        var run = await CliRun.OfAsync(arguments);
        Assert.True(run.ExitCode == 0, run.Error);
        return run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    private static string FieldOf(string line, string name) => JsonElement.Parse(line).GetProperty(name).GetString()!;

    private static IEnumerable<string> EventsOf(string[] lines) =>
        lines.Where(line => FieldOf(line, "event") != "checkpoint").Select(line => Date().Replace(line, "DATED"));

    private static async Task AssertRefusedAsync(ExitCode code, string message, string[] arguments)
    {
        var run = await CliRun.OfAsync(arguments);

        Assert.Contains(message, run.Error, StringComparison.Ordinal);
        Assert.Equal(((int)code, ""), (run.ExitCode, run.Output));
    }

    [GeneratedRegex("""
        "revision":\d+,"time":"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"
        """)]
    private static partial Regex Date();

    private async Task AssertEndsWithItsReaderAsync()
    {
        using var console = new CliConsole(new ClosedPipe(), TextWriter.Null, Stream.Null, _ => null);

        Assert.Equal(0, await Kvctl.RunAsync(Command, console));
        Assert.Equal(0, await Kvctl.RunAsync([.. Command, "--follow"], console));
    }

    private async Task AssertRefusalsAsync(string position, KvClient client)
    {
        await AssertRefusedAsync(ExitCode.Usage, "is encrypted", ["change-feed", Backups]);
        await AssertRefusedAsync(ExitCode.Usage, "is not valid", [.. Command, "--resume", ""]);
        await AssertRefusedAsync(ExitCode.Usage, "RFC 3339", [.. Command, "--from", "yesterday"]);
        await AssertRefusedAsync(ExitCode.Usage, "combined", [.. Command, "--from", "1", "--resume", position]);
        await AssertRefusedAsync(ExitCode.Usage, "keyspace", [.. Command, "--keyspace", ""]);
        await AssertRefusedAsync(ExitCode.NotFound, "there is no", ["change-feed", $"{Backups}-none", "--follow"]);

        await File.WriteAllTextAsync(Path.Combine(Backups, "promoted.json"), $$"""
            {"source_cluster_id":"{{(await client.Cluster.MapAsync()).ClusterId}}","successor_cluster_id":"b",
             "recovery_point":"2020-01-01T00:00:00Z"}
            """);
        await AssertRefusedAsync(ExitCode.PositionLost, "has replaced", [.. Command, "--resume", position, "--follow"]);
    }

    private sealed class ClosedPipe : MemoryStream
    {
        public override void Write(byte[] buffer, int offset, int count) => throw new OutputClosedException();

        public override void Write(ReadOnlySpan<byte> buffer) => throw new OutputClosedException();
    }
}
