using System.Diagnostics;
using KvStore.Server.Configuration;

namespace KvStore.Cli.Tests.Releases;

/// <summary>The archive of a release in tests/releases, unpacked into a temporary directory.</summary>
internal sealed class StoredRelease(string version) : IDisposable
{
    /// <summary>EWOULDBLOCK, with which Linux refuses a lock that another process holds.</summary>
    private const int WouldBlock = 11;

    public static readonly string Folder = Path.Combine(TestPaths.Root, "tests", "releases");

    private readonly string _directory = Directory.CreateTempSubdirectory("kvstore-release-").FullName;
    private readonly HashSet<string> _startedDirectories = [];
    private readonly LineLog _log = new();
    private FileStream? _portsLock;

    /// <summary>The directory with the nodes' settings and data directories.</summary>
    private string Nodes => PathOf(IsFirst ? "three" : "cluster");

    private bool IsFirst => version == "0.1.0";

    /// <summary>The log lines of all nodes that have been started.</summary>
    public IReadOnlyList<string> Log => _log.Lines;

    /// <summary>The names of the data directories on which no node has been started.</summary>
    public IEnumerable<string> UnopenedNodes =>
        Directory.GetDirectories(Nodes).Except(_startedDirectories).Select(path => Path.GetFileName(path));

    public async Task UnpackAsync()
    {
        var archive = Path.Combine(Folder, version, IsFirst ? "three-nodes.tar.xz" : "data.tar.xz");
        Assert.True(File.Exists(archive), $"Release {version} has no data: {archive} is missing.");

        using var tar = Process.Start("tar", ["--no-same-owner", "-xJf", archive, "-C", _directory]);
        await tar.WaitForExitAsync();
        Assert.Equal(0, tar.ExitCode);

        foreach (var settings in Directory.GetFiles(Nodes, "*.json"))
        {
            var text = await File.ReadAllTextAsync(settings);
            await File.WriteAllTextAsync(settings, text.Replace("@directory@", IsFirst ? Nodes : _directory));
        }

        await Patiently.UntilAsync(TryLockPorts, $"no other test run has opened release {version}");
    }

    /// <summary>Returns the lines of a file in which the release has recorded its answers.</summary>
    public string[] Expected(string file) => File.ReadAllText(PathOf("expected", file)).TrimEnd('\n').Split('\n');

    /// <summary>Returns the lines of each keyspace in a file that has the name of a keyspace before its keys.</summary>
    public Dictionary<string, List<string>> ExpectedKeyspaces(string file)
    {
        var keyspaces = new Dictionary<string, List<string>>();
        List<string> current = [];
        foreach (var line in Expected(file))
        {
            if (line.Contains(' ')) current.Add(line);
            else keyspaces.Add(line, current = []);
        }

        return keyspaces;
    }

    /// <summary>Starts the nodes with the settings that the release has stored, and waits until all serve.</summary>
    public async Task<StoredCluster> StartAsync(params int[] nodes)
    {
        // The background scrub is off, because the date and the test's duration would decide what it reports.
        var options = nodes.Select(node => KvStoreServerOptionsReader.Read(
            ["--config", Path.Combine(Nodes, $"node-{node}.json"), "--ScrubIntervalSeconds=0"],
            new Dictionary<string, string>())).ToList();
        _startedDirectories.UnionWith(options.Select(each => each.DataDirectory));

        var cluster = new StoredCluster(options, TlsVariables(), _log);
        try
        {
            await cluster.StartAsync();
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    public void Dispose()
    {
        _portsLock?.Dispose();
        _log.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private string PathOf(params string[] names) => Path.Combine([_directory, .. names]);

    /// <summary>The stored data contains fixed ports. The scripts that open it take the same lock with flock.</summary>
    private bool TryLockPorts()
    {
        try
        {
            var file = Path.Combine(Path.GetTempPath(), $"kvstore-ports-of-{version}");
            _portsLock = new FileStream(file, FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
            return true;
        }
        catch (IOException e) when (e.HResult == WouldBlock)
        {
            return false;
        }
    }

    /// <summary>Gives kvctl the administrator's certificate, if the release's nodes use TLS.</summary>
    private Dictionary<string, string> TlsVariables()
    {
        if (!Directory.Exists(PathOf("certs"))) return [];

        var client = File.Exists(PathOf("certs", "client-root.crt")) ? "client-root" : "client-kvctl";
        return new()
        {
            ["KVCTL_CA"] = PathOf("certs", "ca.crt"),
            ["KVCTL_CERT"] = PathOf("certs", $"{client}.crt"),
            ["KVCTL_KEY"] = PathOf("certs", $"{client}.key"),
        };
    }
}
