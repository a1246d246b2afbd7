using System.CommandLine;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Requests.Methods;
using KvStore.Shared.Ports;

namespace KvStore.Jepsen.Requests;

/// <summary>Calls every method of every API with generated requests, in rounds that each have a new cluster.</summary>
internal static class RequestSoak
{
    public const string Usage = "soak requests [--time 10m] [--seed N] [--rate CALLS_PER_SECOND] [--verbose]";

    private const int SparePorts = 4, SeedMax = 1_000_000_000;
    private static readonly TimeSpan RoundTimeMax = TimeSpan.FromMinutes(3);

    private static readonly ToolCommand Line = new("requests");
    private static readonly Option<TimeSpan> TimeOption =
        Line.Duration("--time", TimeSpan.FromMinutes(10), TimeSpan.FromSeconds(1), TimeSpan.FromHours(48));
    private static readonly Option<int?> SeedOption = Line.OptionalNumber("--seed", 0, int.MaxValue - 10_000);
    private static readonly Option<int> RateOption = Line.Number("--rate", 100_000, 10, 100_000);
    private static readonly Option<bool> VerboseOption = Line.Flag("--verbose");
    private static readonly Option<string?>
        ServerOption = Line.Text("--server"),
        KvctlOption = Line.Text("--kvctl"),
        DirectoryOption = Line.Text("--directory");

    public static async Task<int> RunAsync(string[] rest, TextWriter output, CancellationToken cancellationToken)
    {
        var parsed = Line.ParseOrThrow(rest);
        var (methods, findings, rate) = (MethodCatalog.Load(), new Findings(output), parsed.GetValue(RateOption));
        var rounds = (int)Math.Ceiling(parsed.GetValue(TimeOption) / RoundTimeMax);
        var time = parsed.GetValue(TimeOption) / rounds;
        var first = parsed.GetValue(SeedOption) ?? Random.Shared.Next(SeedMax);
        var (server, kvctl) = (parsed.Server(ServerOption), parsed.Kvctl(KvctlOption));
        var parent = parsed.GetValue(DirectoryOption) ?? Directory.CreateTempSubdirectory("kvstore-requests-").FullName;
        using var spare = PortBlock.Claim(SparePorts);
        foreach (var seed in Enumerable.Range(first, rounds))
        {
            // Users need TLS, which also enables the audit log. Every fourth round has none of them.
            var (directory, isSecure, known) = (Path.Combine(parent, $"{seed}"), seed % 4 != 0, findings.Count);
            output.WriteLine($"Seed {seed}: three nodes {(isSecure ? "with" : "without")} users, in {directory}");
            await using var cluster = await ProcessCluster.StartAsync(new()
            {
                Server = server, Directory = directory, Kvctl = isSecure ? kvctl : null, RequiresTls = isSecure,
                Environment = EnvironmentOf(directory, spare[0], isSecure),
            }, cancellationToken);
            using var sender = new Sender(cluster, rate);
            int[] ports = [.. Enumerable.Range(1, SparePorts - 1).Select(n => spare[n]), cluster.Nodes[0].Ports.Client];
            await new RequestRound(cluster, sender, methods, ports, findings, seed, cancellationToken).RunAsync(time);
            await cluster.DisposeAsync();
            if (findings.Count == known) cluster.Wipe();
            else
                output.WriteLine($"The data and logs are in {directory}. To repeat this round, run:\n"
                    + $"tools/soak requests --seed {seed} --time {time.TotalSeconds:0}s --rate {rate}");
        }
        if (findings.Count == 0 && parsed.GetValue(DirectoryOption) is null) Directory.Delete(parent);
        return Report(methods, findings, parsed.GetValue(VerboseOption), output);
    }

    private static int Report(List<ApiMethod> methods, Findings findings, bool isVerbose, TextWriter output)
    {
        var counts = methods.ConvertAll(method => findings.Methods.GetValueOrDefault(method));
        foreach (var (method, (calls, successes, error)) in methods.Zip(counts).Where(_ => isVerbose))
            output.WriteLine($"{successes,6} of {calls,6} {method.Name} {string.Concat(error?.Take(160) ?? [])}");
        var (reached, succeeded) = (counts.Count(each => each.Calls > 0), counts.Count(each => each.Successes > 0));
        if (findings.Count == 0
            && (reached < methods.Count || succeeded < methods.Count / 3 || findings.RefusalsChecked == 0))
            findings.Add("the run", "it reached too few methods or checked no refusal; --verbose lists the methods");
        output.WriteLine($"{(findings.Count == 0 ? "No finding" : $"FAILED with {findings.Count} findings")} in "
            + $"{counts.Sum(each => each.Calls)} calls. {reached} of {methods.Count} methods were called, {succeeded} "
            + $"succeeded at least once, and {findings.RefusalsChecked} refusals were checked for effects.");
        return findings.Count == 0 ? 0 : 1;
    }

    /// <summary>Makes the nodes record every call as slow, audit it, measure it and trace it.</summary>
    private static Dictionary<string, string> EnvironmentOf(string directory, int closedPort, bool audits) => new()
    {
        ["KVSTORE_SlowCallMilliseconds"] = "1", ["KVSTORE_TestEveryCallIsSlow"] = "true",
        ["KVSTORE_AuditPrefixes"] = audits ? "*" : "", ["KVSTORE_OtlpEndpoint"] = $"http://127.0.0.1:{closedPort}",
        ["KVSTORE_EtcdBcryptCost"] = "4",
        // The runtime listens to the server's spans, and keeps them in a small buffer.
        ["DOTNET_EnableEventPipe"] = "1", ["DOTNET_EventPipeCircularMB"] = "1",
        ["DOTNET_EventPipeEnableStackwalk"] = "0",
        ["DOTNET_EventPipeConfig"] =
            "Microsoft-Diagnostics-DiagnosticSource:2:5:FilterAndPayloadSpecs=[AS]KvStore.Server/Stop:-DisplayName",
        ["DOTNET_EventPipeOutputPath"] = Path.Combine(directory, "{pid}.nettrace"),
        // In a pod, a generated issuer would otherwise make the nodes call the Kubernetes API server.
        ["KUBERNETES_SERVICE_HOST"] = "",
    };
}
