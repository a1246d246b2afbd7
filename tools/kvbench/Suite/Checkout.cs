namespace KvStore.Bench.Suite;

/// <summary>The built programs of one checkout.</summary>
internal sealed record Checkout(string Root)
{
    /// <summary>
    /// Whether to run the programs that <c>dotnet build</c> produced for the solution. <c>tools/lib.sh</c> reads the
    /// same environment variable.
    /// </summary>
    private static readonly bool UsesSolution = Environment.GetEnvironmentVariable("KV_PROGRAMS") == "solution";

    public string Name => Path.GetFileName(Path.TrimEndingDirectorySeparator(Root));

    public string Server => Program("src", "KvStore.Server", "KvStore.Server");

    public string Kvctl => Program("src", "KvStore.Cli", "kvctl");

    public string Kvbench => Program("tools", "kvbench", "kvbench");

    public string DotNextPeer => Path.Combine(Root, "tools/dotnextpeer/bin/Release/net10.0/dotnextpeer");

    private string Program(string folder, string project, string name) => UsesSolution
        ? Path.Combine(Root, folder, project, "bin/Release/net10.0", name)
        : Path.Combine(Root, "artifacts", project, name);
}
