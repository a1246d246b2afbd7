using System.CommandLine;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

internal static class SlowCommand
{
    private const string Does = """
        Lists recent slow calls with their milliseconds by stage and their cause.
        It also lists slow disks, and transactions that still hold locks. Each node keeps a selection of the calls
        that exceed its SlowCallHistoryMilliseconds. A call such as put+3 is a batch of four operations.
        Exits with code 5 if a node is missing.
        """;

    private static readonly TimeSpan AgeMax = TimeSpan.FromDays(3650);

    public static Command Build(CommandBuilder builder)
    {
        var since = new Option<string>("--since")
        {
            Description = "List the calls and syncs of this period", HelpName = "TIME",
            DefaultValueFactory = _ => "15m",
        };
        var min = new Option<string?>("--min")
        {
            Description = "List only calls that took at least this long, such as 500ms", HelpName = "TIME",
        };
        var limit = new Option<int>("--limit")
        {
            Description = "The number of newest calls to list. 0 lists all", HelpName = "N",
            DefaultValueFactory = _ => 50,
        };
        var command = CommandBuilder.New("slow", Does, "kvctl slow --since 1h --min 500ms");
        foreach (var option in (Option[])[since, min, limit]) command.Add(option);
        return builder.Runs(command, (parsed, context, token) => RunAsync(
            new Options(Durations.Parse(parsed.GetValue(since)!, since.Name, AgeMax),
                parsed.GetValue(min) is { } text ? Durations.Parse(text, min.Name) : TimeSpan.Zero,
                parsed.GetValue(limit) switch
                {
                    < 0 => throw new CommandException(ExitCode.Usage, "--limit must not be negative"),
                    0 => int.MaxValue,
                    var count => count,
                }), context, token));
    }

    private static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        var report = await context.DiagnoseAsync(diagnostics =>
            diagnostics.SlowAsync(options.Since, cancellationToken));
        var calls = report.Calls.Where(call => call.Duration >= options.Min).ToList();
        var cells = new ReportCells(context.Keys, context.Format);
        cells.Print(new SlowTables(cells).Of(report, [.. calls.TakeLast(options.Limit)]), context.Console);
        var error = context.Console.Error;
        if (calls.Count > options.Limit)
            error.WriteLine($"kvctl: {options.Limit} of {calls.Count} calls are listed; --limit 0 lists all");
        foreach (var disabled in report.Nodes.Where(node => node.Threshold == TimeSpan.Zero))
            error.WriteLine($"kvctl: node {disabled.Node} keeps no calls because SlowCallHistoryMilliseconds is 0");
        return MissingNodes.Report(context, report.Missing);
    }

    private sealed record Options(TimeSpan Since, TimeSpan Min, int Limit);
}
