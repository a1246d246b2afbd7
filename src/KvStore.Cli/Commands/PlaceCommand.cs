using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary><c>kvctl keyspace place</c>: shows, replaces or removes the placement policy of a keyspace.</summary>
internal static class PlaceCommand
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(5);

    public static Command Build(CommandBuilder builder)
    {
        var name = new Argument<string>("NAME") { Description = "The keyspace" };
        var leaders = new Option<string?>("--leader-region")
        {
            Description = "The regions for the leaders, most preferred first, separated by commas",
            HelpName = "REGIONS",
        };
        var survive = new Option<string?>("--survive")
        {
            Description = "The failure that must leave a quorum. With zone, all voters are in the leader region",
            HelpName = "zone|region|none",
        };
        var replicas = new Option<int?>("--replicas")
        {
            Description = "The number of voting replicas, 1 to 5. Default: the cluster's ReplicasPerGroup",
            HelpName = "N",
        };
        var readers = new Option<string?>("--read-regions")
        {
            Description = "The regions that get a non-voting replica unless they have a voter, separated by commas",
            HelpName = "REGIONS",
        };
        var clear = new Option<bool>("--clear") { Description = "Remove the policy" };
        var wait = new Option<bool>("--wait") { Description = "Wait until replicas and leaders match the policy" };
        var command = CommandBuilder.New("place",
            "Sets where the replicas and leaders of a keyspace belong. The options replace the whole policy. Without "
            + "options, the command shows the policy and whether it is met.",
            "kvctl keyspace place orders --leader-region eu --survive region");
        command.Add(name);
        Option[] parts = [leaders, survive, replicas, readers];
        foreach (var option in parts.Append(clear).Append(wait)) command.Add(option);
        command.Validators.Add(result =>
        {
            if (result.GetValue(clear) && parts.Append(wait).FirstOrDefault(
                option => result.GetResult(option) is { Implicit: false }) is { } other)
                result.AddError($"--clear cannot be combined with {other.Name}");
        });
        return builder.Runs(command, async (parsed, context, token) =>
        {
            var keyspace = parsed.GetValue(name)!;
            var placement = new KvPlacement
            {
                LeaderRegions = ParseRegions(parsed.GetValue(leaders)), Survive = ParseGoal(parsed.GetValue(survive)),
                Replicas = ParseReplicas(parsed.GetValue(replicas)),
                ReadRegions = ParseRegions(parsed.GetValue(readers)),
            };
            var isGiven = placement != new KvPlacement();
            var hasGoal = parsed.GetValue(survive) is not null;
            await using var client = await context.ConnectAsync(token);
            if (isGiven || hasGoal) await RequireDurabilityNamedAsync(client, keyspace, placement, hasGoal, token);
            if (isGiven || hasGoal || parsed.GetValue(clear))
            {
                var placed = await client.Keyspaces.PlaceAsync(keyspace, isGiven ? placement : null, token);
                // Without --wait, skip the query of the placement state. That query needs the metrics permission, which
                // a user who may change the policy does not necessarily have.
                if (!parsed.GetValue(wait)) return Print(context, placed, isGiven ? "accepted" : "none", null);
            }
            var status = parsed.GetValue(wait)
                ? await WaitAsync(client, keyspace, context.Console, token)
                : await StatusAsync(client, keyspace, token);
            return Print(context, status.Keyspace, StateOf(status), status.PlacementViolation);
        });
    }

    public static string StateOf(KvKeyspaceStatus status) =>
        status.Keyspace.Placement is null ? "none" : status.PlacementViolation is null ? "met" : "violated";

    /// <summary>The options replace the whole policy, so omitting one could silently weaken the keyspace.</summary>
    private static async Task RequireDurabilityNamedAsync(KvClient client, string name, KvPlacement wanted,
        bool hasGoal, CancellationToken cancellationToken)
    {
        var map = await client.Cluster.CurrentMapAsync(cancellationToken);
        if (map.Keyspaces.FirstOrDefault(keyspace => keyspace.Name == name)?.Placement is not { } current) return;

        var omitted = !hasGoal && current.Survive != KvSurvivalGoal.None
            ? $"--survive {EnumText.Lowercase(current.Survive)}"
            : wanted.Replicas is null && current.Replicas > 1 ? $"--replicas {current.Replicas}" : null;
        if (omitted is not null)
            throw new CommandException(ExitCode.Usage, $"the policy of '{name}' has {omitted}, which this command "
                + "would drop. Nothing was changed. Repeat that option or give it another value, or use --clear first");
    }

    private static async Task<KvKeyspaceStatus> WaitAsync(KvClient client, string name, CliConsole console,
        CancellationToken cancellationToken)
    {
        console.ReportsProgress = true;
        var time = Ambient.Time;
        for (long? reportedAt = null; ; await Ambient.Delay(PollInterval, cancellationToken))
        {
            var status = await StatusAsync(client, name, cancellationToken);
            if (status.PlacementViolation is not { } violation) return status;
            if (status.IsLost) throw new CommandException(ExitCode.Unavailable, violation);
            if (reportedAt is { } at && time.GetElapsedTime(at) < ReportInterval) continue;
            console.Error.WriteLine($"kvctl: waiting, because {violation}");
            reportedAt = time.GetTimestamp();
        }
    }

    private static async Task<KvKeyspaceStatus> StatusAsync(KvClient client, string name,
        CancellationToken cancellationToken) =>
        (await client.Keyspaces.ListAsync(cancellationToken))
            .FirstOrDefault(status => status.Keyspace.Name == name)
        ?? throw new CommandException(ExitCode.NotFound, $"there is no keyspace '{name}'");

    private static ExitCode Print(CommandContext context, KvKeyspaceInfo keyspace, string state, string? violation)
    {
        var placement = keyspace.Placement ?? new KvPlacement();
        context.Print(CommandOutput.One(("keyspace", keyspace.Name), ("leader_regions", Join(placement.LeaderRegions)),
            ("survive", EnumText.Lowercase(placement.Survive)), ("replicas", placement.Replicas),
            ("read_regions", Join(placement.ReadRegions)), ("placement", state), ("violation", violation)));
        return ExitCode.Ok;

        static string? Join(IReadOnlyList<string> regions) => regions.Count == 0 ? null : string.Join(',', regions);
    }

    private static string[] ParseRegions(string? text) => text?.Split(',', StringSplitOptions.TrimEntries) ?? [];

    private static int? ParseReplicas(int? replicas) => replicas is null or (>= 1 and <= 5) ? replicas
        : throw new CommandException(ExitCode.Usage, $"--replicas: expected a number from 1 to 5, not {replicas}");

    private static KvSurvivalGoal ParseGoal(string? text) => text switch
    {
        null or "none" => KvSurvivalGoal.None,
        "zone" => KvSurvivalGoal.Zone,
        "region" => KvSurvivalGoal.Region,
        _ => throw new CommandException(ExitCode.Usage,
            $"--survive: '{text}' is not a survival goal; expected zone, region or none"),
    };
}
