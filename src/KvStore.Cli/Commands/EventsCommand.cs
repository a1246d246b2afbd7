using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client.Diagnostics;

namespace KvStore.Cli.Commands;

internal static class EventsCommand
{
    private const string Does = """
        Lists elections, moves, membership changes, repairs and stalls of all nodes in one order.

        Each node keeps up to 1,000 events of each kind, also across restarts. Times are corrected for clock skew, and a change that several nodes observed is listed once. No quorum is needed. Exit code 5 means that a node is missing from the list.
        """;

    private static readonly TimeSpan AgeMax = TimeSpan.FromDays(3650);

    private static readonly KvEventKind[] Kinds = [.. Enum.GetValues<KvEventKind>().Except([KvEventKind.None])];

    private static string KindNames => string.Join(", ", Kinds.Select(EventTable.NameOf));

    public static Command Build(CommandBuilder builder)
    {
        var kind = new Option<string[]>("--kind")
        {
            Description = $"List only these kinds, separated by commas: {KindNames}", HelpName = "KINDS",
        };
        kind.CompletionSources.Add([.. Kinds.Select(EventTable.NameOf)]);
        var node = new Option<ulong?>("--node") { Description = "List only events about this node", HelpName = "ID" };
        var group = new Option<ulong?>("--group")
        {
            Description = "List only events about this group", HelpName = "ID",
        };
        var since = new Option<string?>("--since")
        {
            Description = "The earliest time, such as 2026-12-20T14:05:00Z, or an age such as 10m", HelpName = "TIME",
        };
        var until = new Option<string?>("--until") { Description = "The latest time or age", HelpName = "TIME" };
        var limit = new Option<int>("--limit")
        {
            Description = "The number of newest events to list. 0 lists all", HelpName = "N",
            DefaultValueFactory = _ => 100,
        };
        var command = CommandBuilder.New("events", Does, "kvctl events --kind election,stall --since 1h");
        foreach (var option in (Option[])[kind, node, group, since, until, limit]) command.Add(option);
        return builder.Runs(command, (parsed, context, token) => RunAsync(new KvEventFilter
        {
            Kinds = [.. (parsed.GetValue(kind) ?? []).SelectMany(list => list.Split(',')).Select(ParseKind)],
            Node = parsed.GetValue(node), Group = parsed.GetValue(group),
            Since = ParseTime(parsed.GetValue(since), since.Name),
            Until = ParseTime(parsed.GetValue(until), until.Name),
            Limit = parsed.GetValue(limit) switch
            {
                < 0 => throw new CommandException(ExitCode.Usage, "--limit must not be negative; 0 lists all events"),
                0 => null,
                var count => count,
            },
        }, context, token));
    }

    private static async Task<ExitCode> RunAsync(KvEventFilter filter, CommandContext context,
        CancellationToken cancellationToken)
    {
        var list = await context.DiagnoseAsync(diagnostics => diagnostics.ListEventsAsync(filter, cancellationToken));
        context.Print(EventTable.Of(list, context.Format));
        if (list.Omitted > 0)
            context.Console.Error.WriteLine($"kvctl: --limit omits {list.Omitted} older "
                + $"{(list.Omitted == 1 ? "event" : "events")}; --limit 0 lists all");
        return MissingNodes.Report(context, list.Missing);
    }

    private static KvEventKind ParseKind(string name) =>
        Array.Find(Kinds, kind => name.Trim().Equals(EventTable.NameOf(kind), StringComparison.OrdinalIgnoreCase))
            is var found and not KvEventKind.None ? found
            : throw new CommandException(ExitCode.Usage,
                $"--kind: '{name}' is not a kind of event; expected {KindNames}");

    private static DateTimeOffset? ParseTime(string? text, string option) => text is null ? null
        : text.AsSpan().ContainsAny(':', '-')
            ? DateTimeOffset.FromUnixTimeSeconds(RecoveryPointArgument.Parse(text, option))
            : Ambient.Time.GetUtcNow() - Durations.Parse(text, option, AgeMax);
}
