using System.Runtime.Versioning;
using KvStore.Shared.Ports;

namespace KvStore.Cli.Tests;

[SupportedOSPlatform("linux")]
public sealed class LocalPermissionsTests
{
    private const UnixFileMode GroupAndOthers = UnixFileMode.GroupRead | UnixFileMode.GroupWrite
        | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    [UnixFact("file modes")]
    public async Task Only_the_owner_can_access_the_files_of_a_local_cluster_and_its_node()
    {
        var home = Directory.CreateTempSubdirectory("kvctl-test-");
        // The node's base port is ports[20]. The node also binds the ports 100 and 200 above it, which no other test's
        // port block uses.
        using var ports = PortBlock.Claim(21);
        try
        {
            var up = await LocalAsync("up", "--nodes", "1", "--secure", "--base-port", $"{ports[20]}");
            Assert.True(up.ExitCode == 0, up.Error);
            Assert.Equal(0, (await LocalAsync("down")).ExitCode);
            var entries = home.GetFileSystemInfos("*", SearchOption.AllDirectories);
            Assert.Contains(entries, entry => entry.Extension == ".wal");
            // Two kinds of files are exempt: certificates, which are public, and the checkpoint metadata that FASTER
            // itself creates inside a private directory.
            Assert.All(
                entries.Where(entry => entry.Extension != ".crt"
                    && !entry.FullName.Contains("/cpr-checkpoints", StringComparison.Ordinal)),
                entry => Assert.True((entry.UnixFileMode & GroupAndOthers) == 0, entry.FullName));
        }
        finally
        {
            await LocalAsync("down", "--wipe");
            home.Delete(recursive: true);
        }

        Task<CliRun> LocalAsync(params string[] arguments) =>
            CliRun.OfAsync(["local", .. arguments, "--directory", Path.Combine(home.FullName, "new", "cluster")],
                environment: new() { ["KVSTORE_SERVER"] = typeof(Server.KvStoreServer).Assembly.Location });
    }
}
