using System.Buffers.Text;
using System.Collections;
using System.IO.Compression;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Recipes;
using KvStore.Server.Salvage;
using ZstdSharp;

namespace KvStore.Cli.Tests;

/// <summary>Stores a mark in an encrypted cluster, and searches for it in every file that a command writes.</summary>
public sealed partial class EncryptedOutputTests : IAsyncLifetime
{
    private const string Mark = "markedsecret";

    private readonly SingleNode _node = new(), _new = new();
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-encrypted-").FullName;

    private string KeyFile => Path.Combine(_home, "key");

    private string Backups => Path.Combine(_home, "backups");

    public async Task InitializeAsync()
    {
        await File.WriteAllTextAsync(KeyFile, Convert.ToBase64String(new byte[32]));
        _node.Options = _node.Options with { EncryptionKeyFile = KeyFile, WalSegmentMebibytes = 1 };
        _new.Options = _new.Options with { Token = "restored" };
        await _node.InitializeAsync();
    }

    public async Task DisposeAsync()
    {
        await _node.DisposeAsync();
        await _new.DisposeAsync();
        Directory.Delete(_home, recursive: true);
    }

    [Fact]
    public async Task No_backup_bundle_or_salvage_shows_the_mark()
    {
        await using var client = await _node.ConnectAsync();
        await PlantAsync(client);

        foreach (var command in (string[])["create", "run"])
        {
            var refused = await RunAsync("backup", command, Backups);
            Assert.Equal((int)ExitCode.Usage, refused.ExitCode);
            Assert.Contains("--allow-plaintext", refused.Error, StringComparison.Ordinal);
        }

        await DoAsync("backup", "create", Backups, "--key-file", KeyFile);
        await RunContinuousBackupAsync(client);
        await DoAsync("debug", "bundle", Path.Combine(_home, "bundle.tar.gz"));

        // Only a restore needs the key.
        await DoAsync("backup", "verify", Backups);
        await DoAsync("backup", "prune", Backups, "--keep", "1");
        await DoAsync("restore", Backups, "--key-file", KeyFile, "--prefix", $"{Mark}/", "--as", "copy/");
        Assert.Equal(3, await client.CountAsync(KvRange.Prefix("copy/")));
        Assert.Equal(2, (await client.Indexes.ListAsync()).Count);

        await _node.StopAsync();
        Assert.Equal(SalvageCommand.Complete, Salvage(Path.Combine(_home, "salvaged")).ExitCode);

        Assert.Empty(FindMarkedFiles(_home));
        Assert.Empty(FindMarkedFiles(_node.Options.DataDirectory));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Plain_text_is_written_on_request()
    {
        await using var client = await _node.ConnectAsync();
        await PlantAsync(client);

        await DoAsync("backup", "create", Backups, "--allow-plaintext");

        var marked = FindMarkedFiles(Backups);
        Assert.Contains(marked, path => path.EndsWith("manifest.json", StringComparison.Ordinal));
        Assert.Contains(marked, path => path.EndsWith(".jsonl.zst", StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_unencrypted_cluster_is_backed_up_through_a_forwarded_port()
    {
        var forwarded = _new.Options.ClientAddress;
        _new.Options = _new.Options with { ClientListenAddress = forwarded, ClientAddress = _new.SpareAddress };
        await _new.InitializeAsync();

        var run = await CliRun.OfAsync(["backup", "create", Backups, "--timeout", "60s"], forwarded);

        Assert.True(run.ExitCode == 0, run.Error);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_master_key_opens_the_backup_and_the_report_of_a_salvage()
    {
        await using var client = await _node.ConnectAsync();
        await PlantAsync(client);
        await _node.StopAsync();
        File.Delete(Directory.GetFiles($"{_node.Options.DataDirectory}/wal", "votes*").Single());
        var output = Path.Combine(_home, "salvaged");

        Assert.Equal(SalvageCommand.Partial, Salvage(output).ExitCode);

        Assert.Empty(FindMarkedFiles(output));
        Assert.Contains(Mark, Salvage("--decrypt", $"{output}/report.jsonl.enc").Output, StringComparison.Ordinal);
        await _new.InitializeAsync();
        var restore = await CliRun.OfAsync(
            ["restore", $"{output}/backup", "--key-file", KeyFile, "--timeout", "60s"], _new.Endpoint);
        Assert.True(restore.ExitCode == 0, restore.Error);
        await using var restored = await _new.ConnectAsync();
        Assert.Equal(2, await restored.CountAsync(KvRange.Prefix($"{Mark}/")));
        Assert.Single(await restored.Indexes.ListAsync());
    }

    private static async Task PlantAsync(KvClient client)
    {
        // The index would follow its records after the split. That hand-off could overlap a later split or a salvage.
        await client.Cluster.PauseBalancingAsync();

        await client.Indexes.CreateAsync(new KvIndexDefinition($"{Mark}/", "by-field", new KvIndexField($"/{Mark}")));
        foreach (var number in (int[])[1, 2]) await PutAsync(client, number);
        await client.Cluster.SplitRangeAsync($"{Mark}/");
        await client.Keyspace("etcd").PutAsync(Mark, Mark);
        await new KvWorkQueue(client, Mark).EnqueueAsync(Mark);
        await using var held = await client.Locks.AcquireAsync(Mark);
    }

    private static async Task PutAsync(KvClient client, int number) =>
        await client.PutAsync($"{Mark}/{number}", $$"""{"{{Mark}}":"{{Mark}}"}""");

    private static List<string> FindMarkedFiles(string directory) =>
        [.. Directory.GetFiles(directory, "*", SearchOption.AllDirectories)
            .Where(path => HasMark(Decompress(File.ReadAllBytes(path))))];

    private static byte[] Decompress(byte[] content)
    {
        using Stream stream = content switch
        {
            [0x1F, 0x8B, 8, ..] => new GZipStream(new MemoryStream(content), CompressionMode.Decompress),
            [0x28, 0xB5, 0x2F, 0xFD, ..] => new DecompressionStream(new MemoryStream(content)),
            _ => new MemoryStream(content),
        };

        using var text = new MemoryStream();
        stream.CopyTo(text);
        return text.ToArray();
    }

    /// <summary>Finds the mark as text, in hexadecimal and in base64.</summary>
    private static bool HasMark(byte[] content)
    {
        var text = Encoding.Latin1.GetString(content);
        return text.Contains(Mark, StringComparison.Ordinal)
            || text.Contains(Convert.ToHexString(Encoding.ASCII.GetBytes(Mark)), StringComparison.OrdinalIgnoreCase)
            || Base64Word().Matches(text).Any(word =>
                Base64.IsValid(word.ValueSpan) && HasMark(Convert.FromBase64String(word.Value)));
    }

    [GeneratedRegex("[A-Za-z0-9+/]{16,}={0,2}")]
    private static partial Regex Base64Word();

    private async Task RunContinuousBackupAsync(KvClient client)
    {
        using var stop = new CancellationTokenSource();
        string[] arguments = ["backup", "run", Backups, "--key-file", KeyFile, "--every", "500ms", "--timeout", "60s"];
        var running = CliRun.OfBytesAsync(arguments, _node.Endpoint, [], interrupted: stop.Token);
        await WaitForBackupAsync();

        await PutAsync(client, 3);
        await client.Cluster.SplitRangeAsync($"{Mark}2/");
        await WaitForBackupAsync();

        await stop.CancelAsync();
        await running;
    }

    private async Task WaitForBackupAsync()
    {
        var now = DateTimeOffset.UtcNow;
        using var store = new KvBackupStore(Backups);
        await Patiently.UntilAsync(
            async () => await store.ListRecoveryWindowsAsync() is [.., var last] && last.Until > now,
            "the backup has all writes");
    }

    private (int ExitCode, string Output) Salvage(params string[] arguments)
    {
        using var text = new StringWriter();
        var code = new SalvageCommand(text, text).Run(
            [.. arguments, "--DataDirectory", _node.Options.DataDirectory, "--EncryptionKeyFile", KeyFile],
            new Hashtable());
        return (code, text.ToString());
    }

    private Task<CliRun> RunAsync(params string[] arguments) =>
        CliRun.OfAsync([.. arguments, "--timeout", "60s"], _node.Endpoint);

    private async Task DoAsync(params string[] arguments)
    {
        var run = await RunAsync(arguments);
        Assert.True(run.ExitCode == 0, run.Error);
    }
}
