using KvStore.Server.Configuration;

namespace KvStore.Cli.Tests;

public sealed class EncryptionCommandTests
{
    [Fact]
    public async Task A_node_without_a_key_joins_only_on_request_and_is_then_reported()
    {
        var key = $"echo {Convert.ToBase64String(new byte[32])}";
        KvStoreServerOptions? third = null;
        await using var nodes = await SomeNodes.StartAsync(3, replicas: 3, node => (third = node with
        {
            DataGroups = 1,
        }) with { EncryptionKeyCommand = key });
        Assert.Equal((0, false), await RunAsync("encryption rewrite"));
        await nodes.EndAsync(3);
        Directory.Delete(nodes.DataDirectory(3), recursive: true);
        using var refusal = new LineLog();
        await using (await SingleNode.LaunchAsync(third!, refusal)) refusal.Await("this node would store plaintext");

        using var log = new LineLog();
        await using var replacement =
            await SingleNode.LaunchAsync(third! with { EncryptionPreviousKeyCommand = key }, log);

        log.Await("This node stores plaintext, although node");
        Assert.Equal((0, false), await RunAsync("node replace 3"));
        Assert.Equal((1, true), await RunAsync("encryption rewrite"));
        Assert.Equal((0, true), await RunAsync("encryption rewrite 1"));
        Assert.Equal((0, true), await RunAsync("encryption status"));
        Assert.True((await RunAsync("cluster status")).Warns);
        using var http = new HttpClient();
        Assert.Contains("\nkvstore_encryption_enabled 0\n",
            await http.GetStringAsync(new Uri($"http://{third!.HttpAddress}/metrics")), StringComparison.Ordinal);

        async Task<(int ExitCode, bool Warns)> RunAsync(string command)
        {
            var run = await CliRun.OfAsync([.. command.Split(' '), "--timeout", "60s"], nodes.Endpoints[0]);
            return (run.ExitCode, run.Error.Contains("node 3 stores plaintext", StringComparison.OrdinalIgnoreCase));
        }
    }
}
