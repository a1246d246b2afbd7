using System.Text.Json.Nodes;
using KvStore.Jepsen.Processes;
using KvStore.Shared.Ports;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Starts a second process on a copy of a running node's data directory. Both processes then have the same node
/// identity, so one of them must exit.
/// </summary>
internal sealed class CloneNemesis : INemesis
{
    private const int LooksMax = 600;
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(100);

    public string Name => "clone";

    public string Summary => "start a copy of a node's data directory beside the running node";

    public async Task StrikeAsync(NemesisContext context)
    {
        var victim = context.Some(1)[0];
        using var claim = await context.ClaimAsync(victim);
        if (!await DirectoryCopies.AwaitReadyAsync(context, victim)) return;
        var node = context.Cluster.Nodes[victim];
        var home = Path.Combine(Path.GetDirectoryName(node.ConfigurationFile)!, "clone");
        var fault = context.Log.Begin(Name, $"a clone of node {victim + 1} is started");
        await DirectoryCopies.SnapshotAsync(context, victim, home);
        using var ports = PortBlock.Claim(3);
        var clone = node.WithFiles(Configure(node, home, ports), $"{home}.log");
        clone.Start();
        try
        {
            for (var looks = 0; node.IsRunning; looks++)
            {
                if (await clone.HasEndedAsync(LookInterval, CancellationToken.None)) break;
                if (looks == LooksMax) throw new TimeoutException($"node {node.Id} and its clone both keep running");
            }
        }
        finally
        {
            clone.Kill();
        }
        // If another fault hid the original node from its peers, they have accepted the clone and refused the original.
        // Restart the original in that case.
        if (!node.IsRunning && IsRefusal(node.LastLine()))
        {
            node.ExpectEnd();
            node.Start();
        }
        context.Log.End(fault);
    }

    private static bool IsRefusal(string line) =>
        line.Contains("another process is already running", StringComparison.Ordinal);

    /// <returns>The path of the clone's configuration file.</returns>
    private static string Configure(NodeProcess node, string home, PortBlock ports)
    {
        var settings = JsonNode.Parse(File.ReadAllText(node.ConfigurationFile))!;
        var own = settings["Founders"]![node.Id - 1]!;
        settings["DataDirectory"] = home;
        settings["HttpAddress"] = $"{node.Ports.Host}:{ports[2]}";
        foreach (var (name, port) in new[] { ("Client", ports[0]), ("Peer", ports[1]) })
        {
            var address = $"{node.Ports.Host}:{port}";
            settings[$"{name}Address"] = address;
            settings[$"{name}ListenAddress"] = address;
            own[$"{name}Address"] = address;
        }
        var file = $"{home}.json";
        File.WriteAllText(file, settings.ToJsonString());
        return file;
    }
}
