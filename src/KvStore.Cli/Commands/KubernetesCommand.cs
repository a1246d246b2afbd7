using System.CommandLine;
using KvStore.Cli.Kubernetes;

namespace KvStore.Cli.Commands;

/// <summary>The commands that the pods of the Helm chart run.</summary>
internal static class KubernetesCommand
{
    private const string DoesPrepare = """
        Creates a release's token and certificates, and adds or removes nodes.
        New nodes receive their ids. Surplus nodes are drained and removed, and their volume claims are deleted.
        """;

    private const string DoesRoll = """
        Restarts outdated pods one at a time, and enables access control.
        A ready pod is evicted only while all other pods are ready and all voting replicas have caught up.
        """;

    private const string ClientOption = "--client";

    private delegate Task Work(ParseResult parsed, KubernetesApi api, HelmRelease release, CommandContext context,
        CancellationToken cancellationToken);

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("kubernetes",
            "Runs the jobs of the Helm chart. These commands work only in its pods.", "kvctl kubernetes roll kvstore");
        command.Add(Prepare(builder));
        command.Add(OnRelease(builder, CommandBuilder.New("roll", DoesRoll, "kvctl kubernetes roll kvstore"),
            (_, api, release, context, token) => new ReleaseHooks(api, release, context).RollAsync(token)));
        command.Add(Renew(builder));
        command.Add(Locate(builder));
        return command;
    }

    private static Command Prepare(CommandBuilder builder)
    {
        var replicas = new Option<int>("--replicas")
        {
            Description = "The number of nodes", HelpName = "N", Required = true,
        };
        replicas.Validators.Add(result =>
        {
            if (result.Tokens is [var given] && int.TryParse(given.Value, out var count) && count < 1)
                result.AddError("--replicas must be a positive integer");
        });
        var issuer = new Option<string?>("--issuer")
        {
            Description = "The cert-manager issuer, such as cert-manager.io/Issuer/ca. Default: a CA in a secret",
            HelpName = "GROUP/KIND/NAME",
        };
        issuer.Validators.Add(result =>
        {
            if (result.Tokens is [var given] && given.Value.Split('/') is not [not "", not "", not ""])
                result.AddError($"'{given.Value}' is not a valid issuer; expected GROUP/KIND/NAME");
        });
        var command = CommandBuilder.New("prepare", DoesPrepare, "kvctl kubernetes prepare kvstore --replicas 3");
        command.Add(replicas);
        command.Add(issuer);
        return WithCertificates(builder, command, (parsed, api, release, context, token) =>
            new ReleaseHooks(api, release, context).PrepareAsync(parsed.GetValue(replicas), ClientsOf(parsed),
                parsed.GetValue(issuer)?.Split('/') is [var group, var kind, var name]
                    ? new CertManagerIssuer(api, release, (group, kind, name), context.Console.Error)
                    : new SecretAuthorityIssuer(api, release, TimeProvider.System, context.Console.Error), token));
    }

    private static Command Renew(CommandBuilder builder) => WithCertificates(builder,
        CommandBuilder.New("renew", "Reissues a release's certificates before they expire.",
            "kvctl kubernetes renew kvstore"),
        (parsed, api, release, context, token) => new ReleaseHooks(api, release, context).RenewAsync(ClientsOf(parsed),
            new SecretAuthorityIssuer(api, release, TimeProvider.System, context.Console.Error), token));

    private static Command Locate(CommandBuilder builder)
    {
        var pod = new Argument<string>("POD") { Description = "The name of this pod" };
        var machine = new Argument<string>("MACHINE") { Description = "The name of its Kubernetes node" };
        var file = new Argument<string>("FILE") { Description = "The configuration file to write" };
        var (zone, region) = (Label("zone"), Label("region"));
        var command = CommandBuilder.New("locate", "Writes a pod's zone and region into a configuration file.",
            "kvctl kubernetes locate kvstore-1-0 worker-1 location.json --zone-label topology.kubernetes.io/zone");
        foreach (var argument in (Argument[])[pod, machine, file]) command.Add(argument);
        command.Add(zone);
        command.Add(region);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            PodLocation.RequireFirstPod(parsed.GetValue(pod)!);
            List<(string Setting, string Label)> labels =
                [("Zone", parsed.GetValue(zone) ?? ""), ("Region", parsed.GetValue(region) ?? "")];
            labels.RemoveAll(each => each.Label.Length == 0);
            using var api = labels.Count > 0 ? KubernetesApi.InPod(context.Console) : null;
            await File.WriteAllTextAsync(parsed.GetValue(file)!, api is null ? "{}"
                : await PodLocation.SettingsAsync(api, parsed.GetValue(machine)!, labels, context.Console.Error, token),
                token);
            return ExitCode.Ok;
        });

        static Option<string?> Label(string what) => new($"--{what}-label")
        {
            Description = $"The label of the Kubernetes node that names its {what}", HelpName = "LABEL",
        };
    }

    private static string[] ClientsOf(ParseResult parsed) => parsed.GetValue<string[]>(ClientOption) ?? [];

    private static Command WithCertificates(CommandBuilder builder, Command command, Work work)
    {
        command.Add(new Option<string[]>(ClientOption)
        {
            Description = "A user who needs a client certificate; may be repeated", HelpName = "NAME",
        });
        var domain = new Option<string>("--cluster-domain")
        {
            Description = "The DNS domain of the Kubernetes cluster", HelpName = "DOMAIN",
            DefaultValueFactory = _ => "cluster.local",
        };
        command.Add(domain);
        return OnRelease(builder, command, (parsed, api, release, context, token) =>
            work(parsed, api, release with { ClusterDomain = parsed.GetValue(domain)! }, context, token));
    }

    private static Command OnRelease(CommandBuilder builder, Command command, Work work)
    {
        var name = new Argument<string>("RELEASE") { Description = "The name of the Helm release" };
        command.Add(name);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            context.Console.ReportsProgress = true;
            using var api = KubernetesApi.InPod(context.Console);
            await work(parsed, api, new HelmRelease(parsed.GetValue(name)!, KubernetesApi.OwnNamespace()), context,
                token);
            return ExitCode.Ok;
        });
    }
}
