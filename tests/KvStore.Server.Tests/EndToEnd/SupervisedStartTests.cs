using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Storage.FileSystem;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>What Kubernetes and systemd observe while a node starts.</summary>
public sealed class SupervisedStartTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Health_and_progress_are_answered_while_the_data_directory_is_opened()
    {
        var disk = new StalledDisk();
        disk.Stall();
        var starting = Task.Run(() => SingleNode.StartAsync(_node.Options, disk));
        using var http = new HttpClient { BaseAddress = new Uri($"http://{_node.Options.HttpAddress}") };
        try
        {
            await Patiently.UntilAsync(() => disk.HoldsUp, "the node waits for its disk");
            Assert.Equal("ok\n", await http.GetStringAsync("/healthz"));
            using var ready = await http.GetAsync("/readyz");
            Assert.Equal(HttpStatusCode.ServiceUnavailable, ready.StatusCode);
            Assert.StartsWith("starting: ", await ready.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }
        finally
        {
            disk.GoOn();
        }
        await using var server = await starting;
        Assert.Equal("ok\n", await http.GetStringAsync("/readyz"));
    }

    [LinuxFact("systemd")]
    [Trait("Category", "Long")]
    public async Task Systemd_is_notified_once_the_node_serves()
    {
        var name = $"kvstore-test-{Guid.NewGuid():N}";
        using var systemd = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        systemd.Bind(new UnixDomainSocketEndPoint($"\0{name}"));
        var options = _node.Options;
        await using var program = new ServerProgram(
            [$"--DataDirectory={options.DataDirectory}", $"--ClientAddress={options.ClientAddress}",
                $"--PeerAddress={options.PeerAddress}", $"--HttpAddress={options.HttpAddress}",
                "--WalSegmentMebibytes=4", "--DiskReserveMebibytes=1"],
            new Dictionary<string, string> { ["NOTIFY_SOCKET"] = $"@{name}" });
        var buffer = new byte[4096];
        string message;
        do message = Encoding.UTF8.GetString(buffer, 0, await systemd.ReceiveAsync(buffer).WaitAsync(Patiently.Limit));
        while (message.StartsWith("STATUS=", StringComparison.Ordinal));
        Assert.StartsWith("READY=1\n", message, StringComparison.Ordinal);
        using var http = new HttpClient();
        Assert.Equal("ok\n", await http.GetStringAsync($"http://{options.HttpAddress}/readyz"));
    }

    [Theory, InlineData(false), InlineData(true)]
    [Trait("Category", "Long")]
    public async Task The_files_that_the_Finder_of_macOS_leaves_do_not_prevent_a_start(bool isEncrypted)
    {
        var options = _node.Options with
        {
            DataGroups = 1, BalanceNewCluster = false,
            EncryptionKeyCommand = isEncrypted ? $"echo {Convert.ToBase64String(new byte[32])}" : "",
        };
        await (await SingleNode.StartAsync(options)).DisposeAsync();
        var folders = Directory.GetDirectories(options.DataDirectory, "*", SearchOption.AllDirectories);
        foreach (var folder in folders.Append(options.DataDirectory))
            await File.WriteAllTextAsync($"{folder}/.DS_Store", "view settings");

        await using var server = await SingleNode.StartAsync(options);
        Assert.Null(server.NotReadyReason);
    }

    [UnixFact("symbolic links")]
    public async Task The_contents_of_lost_and_found_are_not_examined()
    {
        foreach (var volume in (string[])["", "/groups"])
        {
            var folder = Directory.CreateDirectory($"{_node.Options.DataDirectory}{volume}/lost+found");
            // Opening a dangling link fails even for root, so this simulates an unreadable file.
            File.CreateSymbolicLink($"{folder.FullName}/#12", "missing");
        }
        await using var server = await SingleNode.StartAsync(_node.Options, FileSystems.ForThisPlatform());
        Assert.Null(server.NotReadyReason);
    }
}
