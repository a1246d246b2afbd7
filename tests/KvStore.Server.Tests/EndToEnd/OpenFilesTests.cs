using System.Net;
using System.Net.Sockets;
using KvStore.Client;
using KvStore.Shared.Ports;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>A node with a low limit on open files, and more clients than that limit allows.</summary>
public sealed class OpenFilesTests
{
    private const int FilesMax = 600;
    private const string Cause = "node 1 has reached its limit of 226 connections";

    [LinuxFact("its limit on open files")]
    [Trait("Category", "Long")]
    public async Task A_node_in_the_portable_mode_respects_the_limit()
    {
        var home = Directory.CreateTempSubdirectory("kvstore-files-").FullName;
        using var ports = PortBlock.Claim(3);
        try
        {
            await using var node = StartLimited(home, ports, "portable");
            await node.SaysAsync("serves clients on");
            using var http = new HttpClient();
            Assert.Matches($"process_max_fds.* {FilesMax}\n",
                await http.GetStringAsync(new Uri($"http://127.0.0.1:{ports[2]}/metrics")));
        }
        finally
        {
            Directory.Delete(home, recursive: true);
        }
    }

    [LinuxFact("its limit on open files")]
    [Trait("Category", "Long")]
    public async Task Connections_never_take_the_files_that_the_log_needs()
    {
        var home = Directory.CreateTempSubdirectory("kvstore-files-").FullName;
        using var ports = PortBlock.Claim(3);
        var clients = new List<Socket>();
        try
        {
            await using var node = StartLimited(home, ports, platform: "");
            await node.SaysAsync("serves clients on");
            await using var client = await SingleNode.ConnectAsync([$"http://127.0.0.1:{ports[0]}"]);
            await client.PutAsync("a", "1");
            foreach (var port in (int[])[ports[0], ports[1]])
            {
                for (var i = 0; i < FilesMax / 2; i++)
                {
                    var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                    clients.Add(socket);
                    try
                    {
                        await socket.ConnectAsync(IPAddress.Loopback, port);
                        // After the HTTP/2 preface and settings, the node keeps an idle connection for longer.
                        if (port == ports[0])
                            await socket.SendAsync(
                                "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u0004\0\0\0\0\0"u8.ToArray());
                    }
                    catch (SocketException e) when (e.SocketErrorCode == SocketError.ConnectionReset)
                    {
                        // The node reset the connection before the connect call completed.
                    }
                }
            }

            await node.SaysAsync("ClientAddress: the limit of 226 connections is reached, ");
            // Only the client port logs that its limit is reached. The peer port refuses no connection, because it
            // makes room by closing the oldest connection that has not completed its handshake.
            var value = new byte[512 << 10];
            for (var i = 0; i < 16; i++) await client.PutAsync("a", value);
            using var http = new HttpClient();
            Assert.Equal("ok\n", await http.GetStringAsync(new Uri($"http://127.0.0.1:{ports[2]}/readyz")));
            Assert.Single(node.Output,
                line => line.Contains("ClientAddress: the limit of 226 connections", StringComparison.Ordinal));

            var endpoint = $"http://127.0.0.1:{ports[0]}";
            var key = new Uri($"{endpoint}/v1/keyspaces/default/keys/a");
            using var refused = await http.GetAsync(key);
            Assert.Equal(HttpStatusCode.ServiceUnavailable, refused.StatusCode);
            Assert.Contains(Cause, await refused.Content.ReadAsStringAsync(), StringComparison.Ordinal);
            var failure = await Assert.ThrowsAnyAsync<KvException>(() => KvClient.ConnectAsync([endpoint]));
            Assert.Contains(Cause, failure.Message, StringComparison.Ordinal);

            foreach (var socket in clients) socket.Dispose();
            await Patiently.UntilAsync(async () =>
            {
                using var response = await http.GetAsync(key);
                return response.IsSuccessStatusCode;
            }, "the refused connection is admitted");
        }
        finally
        {
            foreach (var socket in clients) socket.Dispose();
            Directory.Delete(home, recursive: true);
        }
    }

    private static ServerProgram StartLimited(string home, PortBlock ports, string platform) => new(
        [$"--DataDirectory={home}/data", $"--ClientAddress=127.0.0.1:{ports[0]}",
            $"--PeerAddress=127.0.0.1:{ports[1]}", $"--HttpAddress=127.0.0.1:{ports[2]}",
            "--WalSegmentMebibytes=1", "--DiskReserveMebibytes=1"],
        new Dictionary<string, string> { ["KVSTORE_PLATFORM"] = platform },
        wrapper: ["sh", "-c", $"ulimit -n {FilesMax}; exec \"$@\"", "sh"]);
}
