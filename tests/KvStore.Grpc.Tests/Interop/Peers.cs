using System.Diagnostics;

namespace KvStore.Grpc.Tests.Interop;

/// <summary>Locates the other gRPC implementations (the peers), and checks whether they are installed.</summary>
internal static class Peers
{
    /// <summary>
    /// The path of Debian's Python interpreter. The PATH may lead to a different interpreter that lacks Debian's
    /// packages.
    /// </summary>
    public const string Python = "/usr/bin/python3";

    /// <summary>The source directory of these tests, which contains the scripts.</summary>
    public static string TestFolder { get; } = FindTestFolder();

    /// <summary>The directory of the .proto files from which clients are generated.</summary>
    public static string Protos { get; } =
        Path.GetFullPath(Path.Combine(TestFolder, "..", "..", "src", "KvStore.Protocol", "Protos"));

    public static string NodeModules { get; } =
        Path.GetFullPath(Path.Combine(TestFolder, "..", "..", "artifacts", "interop", "node", "node_modules"));

    private static readonly string[] ProgramFolders = ["/usr/bin", "/usr/local/bin", "/usr/sbin"];

    private static readonly bool Required = Environment.GetEnvironmentVariable("KVSTORE_REQUIRE_INTEROP") == "1";

    private static readonly Lazy<string?> MissingPython = new(() =>
        Program("protoc") is null ? "protoc (protobuf-compiler) is not installed"
        : Program("grpc_python_plugin") is null ? "grpc_python_plugin (protobuf-compiler-grpc) is not installed"
        : Succeeds(Python, "-c", "import grpc, google.protobuf") ? null
        : $"{Python} has no grpc and google.protobuf (python3-grpcio, python3-protobuf)");

    private static readonly Lazy<string?> MissingNode = new(() =>
        Program("node") is null ? "node is not installed"
        : !Directory.Exists(Path.Combine(NodeModules, "@grpc", "grpc-js"))
            ? $"@grpc/grpc-js is not installed in {NodeModules}"
        : null);

    /// <summary>
    /// Returns the reason to skip a test that needs the peer, or null if the test should run. With
    /// <c>KVSTORE_REQUIRE_INTEROP=1</c>, the test runs even if the peer is missing, and fails in <see cref="Require"/>.
    /// </summary>
    public static string? ReasonToSkip(Peer peer) =>
        Required || Missing(peer) is not { } missing
            ? null : $"{missing}; run tests/KvStore.Grpc.Tests/Interop/install-peers.sh as root";

    public static void Require(Peer peer) =>
        Assert.True(Missing(peer) is null, $"KVSTORE_REQUIRE_INTEROP=1, but {Missing(peer)}.");

    public static string? Program(string name) =>
        ProgramFolders.Select(folder => Path.Combine(folder, name)).FirstOrDefault(File.Exists);

    private static string? Missing(Peer peer) => peer switch
    {
        Peer.Python => MissingPython.Value,
        Peer.NodeJs => MissingNode.Value,
        _ => throw new ArgumentOutOfRangeException(nameof(peer)),
    };

    private static bool Succeeds(string program, params string[] arguments)
    {
        if (!File.Exists(program))
            return false;
        using var process =
            Process.Start(
                new ProcessStartInfo(program, arguments)
                {
                    RedirectStandardOutput = true, RedirectStandardError = true,
                })!;
        process.WaitForExit();
        return process.ExitCode == 0;
    }

    private static string FindTestFolder()
    {
        for (var folder = new DirectoryInfo(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (File.Exists(Path.Combine(folder.FullName, "KvStore.Grpc.Tests.csproj")))
                return folder.FullName;
        }

        throw new DirectoryNotFoundException(
            $"The source folder of the tests is not above {AppContext.BaseDirectory}.");
    }
}
