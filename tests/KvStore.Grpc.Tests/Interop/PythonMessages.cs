namespace KvStore.Grpc.Tests.Interop;

/// <summary>Generates the Python message classes of kvstore.v1 into a given directory.</summary>
internal static class PythonMessages
{
    public static async Task<(string Name, string Value)> GenerateAsync(string folder)
    {
        await using var protoc = new PeerProcess();
        var files = Directory.EnumerateFiles(Path.Combine(Peers.Protos, "kvstore", "v1"), "*.proto");
        await PeerProcess.RunAsync(protoc, Peers.Program("protoc")!,
            [$"--python_out={folder}", $"--proto_path={Peers.Protos}", .. files]);
        return ("PYTHONPATH", folder);
    }

    public static string Script(string name) => Path.Combine(Peers.TestFolder, "Interop", "python", name);
}
