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

    private const string DoesRenew = """
        Reissues a release's certificates before they expire.
        If the CA has changed, all secrets first trust both CAs. With --propagation, the certificates are then replaced,
        and the old CA is removed.
        """;

    private const string ClientOption = "--client", IssuerOption = "--issuer";

    private delegate Task Work(ParseResult parsed, KubernetesApi api, HelmRelease release, CommandContext context,
        CancellationToken cancellationToken);

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("kubernetes",
            "Runs the jobs of the Helm chart. These commands work only in its pods.", "kvctl kubernetes roll kvstore");
        command.Add(Prepare(builder));
        command.Add(Roll(builder));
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
        var size = new Option<string?>("--storage-size")
        {
            Description = "The size to which the nodes' volumes grow, such as 20Gi", HelpName = "SIZE",
        };
        size.Validators.Add(result =>
        {
            if (result.Tokens is [var given] && NodeVolumes.BytesOf(given.Value) is not > 0)
                result.AddError($"'{given.Value}' is not a valid size; expected a value such as 20Gi");
        });
        var command = CommandBuilder.New("prepare", DoesPrepare, "kvctl kubernetes prepare kvstore --replicas 3");
        command.Add(replicas);
        command.Add(size);
        return WithCertificates(builder, command, (parsed, api, release, context, token) =>
            new ReleaseHooks(api, release, context).PrepareAsync(parsed.GetValue(replicas), parsed.GetValue(size),
                UsersOf(parsed), PublisherOf(parsed, api, release, context), token));
    }

    private static Command Roll(CommandBuilder builder)
    {
        var accounts = new Option<bool>("--trust-service-accounts")
        {
            Description = "Trust the tokens of service accounts that have the audience RELEASE.NAMESPACE",
        };
        var command = CommandBuilder.New("roll", DoesRoll, "kvctl kubernetes roll kvstore");
        command.Add(accounts);
        return OnRelease(builder, command, (parsed, api, release, context, token) =>
            new ReleaseHooks(api, release, context) { TrustsServiceAccounts = parsed.GetValue(accounts) }
                .RollAsync(token));
    }

    private static Command Renew(CommandBuilder builder)
    {
        var propagation = new Option<string?>("--propagation")
        {
            Description = "The time within which all pods load a changed secret, such as 10m", HelpName = "TIME",
        };
        var command = CommandBuilder.New("renew", DoesRenew, "kvctl kubernetes renew kvstore");
        command.Add(propagation);
        var trusting = new Option<string[]>("--deliver-ca")
        {
            Description = "A namespace whose secret RELEASE-trust receives the CA's certificate; may be repeated",
            HelpName = "NAMESPACE",
        };
        command.Add(trusting);
        return WithCertificates(builder, command, (parsed, api, release, context, token) =>
        {
            TimeSpan? pause = parsed.GetValue(propagation) is { } text ? Durations.Parse(text, propagation.Name) : null;
            var publisher = PublisherOf(parsed, api, release, context) with
            {
                AwaitPropagation = pause is { } time ? cancelled => Ambient.Delay(time, cancelled) : null,
                Copies = [.. ClientsOf(parsed).Where(client => client.Length == 2)
                    .Select(client => (client[0], release.ClientCertificate(client[1]).Secret))],
                TrustingNamespaces = parsed.GetValue(trusting) ?? [],
            };
            return new ReleaseHooks(api, release, context).RenewAsync(UsersOf(parsed), publisher, token);
        });
    }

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
        var release = new Option<string?>("--release")
        {
            Description = "The Helm release, to grow the pod's volume to the size of its other nodes' volumes",
            HelpName = "RELEASE",
        };
        command.Add(release);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            PodLocation.RequireFirstPod(parsed.GetValue(pod)!);
            List<(string Setting, string Label)> labels =
                [("Zone", parsed.GetValue(zone) ?? ""), ("Region", parsed.GetValue(region) ?? "")];
            labels.RemoveAll(each => each.Label.Length == 0);
            var (name, log) = (parsed.GetValue(release), context.Console.Error);
            using var api = labels.Count > 0 || name is not null ? KubernetesApi.InPod(context.Console) : null;
            await File.WriteAllTextAsync(parsed.GetValue(file)!, labels.Count == 0 ? "{}"
                : await PodLocation.SettingsAsync(api!, parsed.GetValue(machine)!, labels, log, token), token);
            if (name is not null)
                await new NodeVolumes(api!, new HelmRelease(name, KubernetesApi.OwnNamespace()), log)
                    .MatchOthersAsync(parsed.GetValue(pod)!, token);
            return ExitCode.Ok;
        });

        static Option<string?> Label(string what) => new($"--{what}-label")
        {
            Description = $"The label of the Kubernetes node that names its {what}", HelpName = "LABEL",
        };
    }

    /// <summary>Returns each client as its name, or as its namespace and its name.</summary>
    private static IEnumerable<string[]> ClientsOf(ParseResult parsed) =>
        (parsed.GetValue<string[]>(ClientOption) ?? []).Select(client => client.Split('/', 2));

    private static string[] UsersOf(ParseResult parsed) => [.. ClientsOf(parsed).Select(client => client[^1])];

    private static CertificatePublisher PublisherOf(ParseResult parsed, KubernetesApi api, HelmRelease release,
        CommandContext context)
    {
        var (time, log) = (Ambient.Time, context.Console.Error);
        return new CertificatePublisher(api, release,
            parsed.GetValue<string?>(IssuerOption)?.Split('/') is [var group, var kind, var name]
                ? new CertManagerIssuer(api, release, (group, kind, name), time, log)
                : new SecretAuthorityIssuer(api, release, time), time, log);
    }

    private static Command WithCertificates(CommandBuilder builder, Command command, Work work)
    {
        var issuer = new Option<string?>(IssuerOption)
        {
            Description = "The cert-manager issuer, such as cert-manager.io/Issuer/ca. Default: a CA in a secret",
            HelpName = "GROUP/KIND/NAME",
        };
        issuer.Validators.Add(result =>
        {
            if (result.Tokens is [var given] && given.Value.Split('/') is not [not "", not "", not ""])
                result.AddError($"'{given.Value}' is not a valid issuer; expected GROUP/KIND/NAME");
        });
        command.Add(issuer);
        command.Add(new Option<string[]>(ClientOption)
        {
            Description = "A user who needs a client certificate; may be repeated. For NAMESPACE/NAME, renew also "
                + "copies the secret into that namespace",
            HelpName = "NAME",
        });
        return OnRelease(builder, command, work);
    }

    private static Command OnRelease(CommandBuilder builder, Command command, Work work)
    {
        var name = new Argument<string>("RELEASE") { Description = "The name of the Helm release" };
        command.Add(name);
        var domain = new Option<string>("--cluster-domain")
        {
            Description = "The DNS domain of the Kubernetes cluster", HelpName = "DOMAIN",
            DefaultValueFactory = _ => "cluster.local",
        };
        command.Add(domain);
        var qualified = new Option<bool>("--qualified-addresses")
        {
            Description = "The nodes' client addresses end with the cluster domain",
        };
        command.Add(qualified);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            context.Console.ReportsProgress = true;
            using var api = KubernetesApi.InPod(context.Console);
            var release = new HelmRelease(parsed.GetValue(name)!, KubernetesApi.OwnNamespace())
            {
                ClusterDomain = parsed.GetValue(domain)!, QualifiesAddresses = parsed.GetValue(qualified),
            };
            await work(parsed, api, release, context, token);
            return ExitCode.Ok;
        });
    }
}
