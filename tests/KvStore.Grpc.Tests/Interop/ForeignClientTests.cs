namespace KvStore.Grpc.Tests.Interop;

/// <summary>Tests a node with clients in other languages, which are generated from its .proto files.</summary>
public sealed class ForeignClientTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const int PythonChecks = 17;
    private const int NodeChecks = 11;

    [PeerFact(Peer.Python)]
    public async Task Python()
    {
        Peers.Require(Peer.Python);
        await using var process = new PeerProcess();
        var messages = await PythonMessages.GenerateAsync(process.Folder);
        var output =
            await PeerProcess.RunAsync(process, Peers.Python,
                [PythonMessages.Script("client.py"), node.Options.ClientAddress], messages);
        Assert.Contains($"{PythonChecks} checks passed, 0 failed", output, StringComparison.Ordinal);
    }

    [PeerFact(Peer.NodeJs)]
    public async Task Node_js()
    {
        Peers.Require(Peer.NodeJs);
        await using var process = new PeerProcess();
        var script = Path.Combine(Peers.TestFolder, "Interop", "node", "client.js");
        var output =
            await PeerProcess.RunAsync(process, Peers.Program("node")!,
                [script, node.Options.ClientAddress, Peers.Protos], ("NODE_PATH", Peers.NodeModules));
        Assert.Contains($"{NodeChecks} checks passed, 0 failed", output, StringComparison.Ordinal);
    }
}
