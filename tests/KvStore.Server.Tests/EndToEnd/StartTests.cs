using System.Net;
using KvStore.Shared.Ports;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>
/// Covers the messages of a node that cannot start or has misleading settings. The node runs in a separate process, as
/// it does for users.
/// </summary>
public sealed class StartTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-start-").FullName;
    private readonly PortBlock _ports = PortBlock.Claim(3);

    public void Dispose()
    {
        Directory.Delete(_home, recursive: true);
        _ports.Dispose();
    }

    [Fact]
    public async Task A_file_in_place_of_the_data_directory_is_one_line_and_exit_code_1()
    {
        await File.WriteAllTextAsync($"{_home}/data", "");
        await RefusedAsync(
            $"the data directory {_home}/data is a file: move the file, or configure another directory");
    }

    [Fact]
    public async Task A_data_directory_that_cannot_be_made_is_one_line_and_exit_code_1()
    {
        await File.WriteAllTextAsync($"{_home}/file", "");
        await RefusedAsync($"the data directory {_home}/file/data cannot be used: ", "--DataDirectory",
            $"{_home}/file/data");
    }

    [Fact]
    public async Task A_damaged_or_foreign_file_in_it_is_one_line_and_exit_code_1()
    {
        Directory.CreateDirectory($"{_home}/data/IDENTITY");
        await RefusedAsync($"the data directory {_home}/data", "--DataDirectory", $"{_home}/data");
    }

    [Theory]
    [InlineData("ClientAddress", "; set ClientListenAddress to a local address to bind, such as 0.0.0.0:7101")]
    [InlineData("PeerAddress", "; set PeerListenAddress to a local address to bind, such as 0.0.0.0:7101")]
    [InlineData("HttpAddress", "; expected an address of this machine")]
    public async Task An_address_of_another_machine_is_one_line_with_the_remedy_and_exit_code_1(string setting,
        string remedy)
    {
        // The address is in TEST-NET-1, which is assigned to no host.
        await RefusedAsync($"{setting} 192.0.2.1:7101: Cannot assign requested address{remedy}", $"--{setting}",
            "192.0.2.1:7101", "--Insecure", "true");
        Assert.False(Directory.Exists($"{_home}/data"), "ports come first");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_tilde_is_the_home_directory_unless_a_folder_of_that_name_holds_a_nodes_data()
    {
        var environment = new Dictionary<string, string> { ["HOME"] = $"{_home}/user" };
        Directory.CreateDirectory($"{_home}/user");
        await using (var node = new ServerProgram(Arguments("--DataDirectory=~/data"), environment, _home))
            await node.SaysAsync($"data in {_home}/user/data.");
        Assert.True(File.Exists($"{_home}/user/data/IDENTITY"));
        Directory.CreateDirectory($"{_home}/~");
        Directory.Move($"{_home}/user/data", $"{_home}/~/data");
        await using (var node = new ServerProgram(Arguments("--DataDirectory=~/data"), environment, _home))
        {
            await node.SaysAsync(
                $"DataDirectory '~/data': the node uses {_home}/~/data instead of {_home}/user/data");
            await node.SaysAsync("data in ./~/data.");
        }
    }

    [Fact]
    public async Task A_setting_that_is_given_twice_is_in_the_log()
    {
        await using var node =
            new ServerProgram([.. Arguments(), "--ApplyWorkers=1", "--ApplyWorkers=2"], directory: _home);
        await node.SaysAsync("command line: ApplyWorkers is given twice, '1' and '2': the second one is used");
    }

    [Fact]
    public async Task Health_is_answered_by_the_port_of_the_request_whatever_its_host_says()
    {
        var node = new SingleNode();
        await node.InitializeAsync();
        try
        {
            using var http = new HttpClient();
            using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{node.Options.HttpAddress}/readyz");
            request.Headers.Host = "localhost:8301";
            using var answer = await http.SendAsync(request);
            Assert.Equal(HttpStatusCode.OK, answer.StatusCode);
            using var atClients = new HttpRequestMessage(HttpMethod.Get, $"http://{node.Options.ClientAddress}/healthz")
            {
                Version = HttpVersion.Version20, VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            };
            atClients.Headers.Host = node.Options.HttpAddress;
            using var refused = await http.SendAsync(atClients);
            Assert.Equal(HttpStatusCode.NotFound, refused.StatusCode);
        }
        finally
        {
            await node.DisposeAsync();
        }
    }

    private string[] Arguments(string data = "--DataDirectory=data") =>
        [data, $"--ClientAddress=127.0.0.1:{_ports[0]}", $"--PeerAddress=127.0.0.1:{_ports[1]}",
            $"--HttpAddress=127.0.0.1:{_ports[2]}", "--WalSegmentMebibytes=4MiB", "--DiskReserveMebibytes=1"];

    private async Task RefusedAsync(string beginning, params string[] more)
    {
        await using var node =
            new ServerProgram([.. Arguments($"--DataDirectory={_home}/data"), .. more], directory: _home);
        Assert.Equal(1, await node.EndAsync());
        Assert.StartsWith(beginning, Assert.Single(node.Errors), StringComparison.Ordinal);
        Assert.DoesNotContain(node.Output,
            line => line.Contains("fail:", StringComparison.Ordinal)
                || line.Contains("   at ", StringComparison.Ordinal));
    }
}
