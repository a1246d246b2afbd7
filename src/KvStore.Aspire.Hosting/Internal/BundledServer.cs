using System.Runtime.InteropServices;
using Aspire.Hosting;
using KvStore.Server.Configuration;

namespace KvStore.Aspire.Hosting.Internal;

/// <summary>
/// The command line of the server that this package's dependency on KvStore.Server copies into the app host's output.
/// That assembly has an entry point, and the app host's own manifests list everything that it needs.
/// </summary>
internal static class BundledServer
{
    private const string DependenciesSuffix = ".deps.json";

    /// <summary>
    /// The path of the dotnet executable, which is three levels above the current runtime's directory.
    /// </summary>
    public static string Command => Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(),
        "..", "..", "..", OperatingSystem.IsWindows() ? "dotnet.exe" : "dotnet"));

    /// <exception cref="DistributedApplicationException">The app host is self-contained or a single file.</exception>
    public static string[] Arguments()
    {
        var server = typeof(KvStoreServerOptions).Assembly.Location;
        // The application's manifest precedes those of the shared frameworks.
        var dependencies = (AppContext.GetData("APP_CONTEXT_DEPS_FILES") as string)?.Split(';')[0];
        if (server.Length == 0 || !File.Exists(dependencies) || !File.Exists(Command))
            throw new DistributedApplicationException("The KvStore server cannot run from the output of a "
                + "self-contained or single-file app host. Call WithServerExecutable with the path of KvStore.Server.");
        var runtime = $"{dependencies[..^DependenciesSuffix.Length]}.runtimeconfig.json";
        return ["exec", "--depsfile", dependencies, "--runtimeconfig", runtime, server];
    }
}
