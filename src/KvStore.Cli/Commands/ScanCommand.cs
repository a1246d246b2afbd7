using System.CommandLine;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class ScanCommand
{
    internal sealed record Options(KvRange Range, KvScanOptions Scan, ScanOutput Output)
    {
        /// <summary>Null for a plain scan, which may span ranges.</summary>
        public KvQueryOptions? Query { get; init; }

        public bool ReportsTotal { get; init; }
    }

    internal enum ScanOutput
    {
        Entries,
        Count,
    }

    public static Command Build(CommandBuilder builder)
    {
        var prefix = new PrefixArgument("Scan only keys with this prefix");
        var start = new BytesOption<string?>("--start")
        {
            Description = "Start at this key (inclusive)", HelpName = "KEY",
        };
        var end = new BytesOption<string?>("--end") { Description = "Stop at this key (exclusive)", HelpName = "KEY" };
        var limit = new Option<long>("--limit") { Description = "Stop after N keys; 0 means no limit", HelpName = "N" };
        var keysOnly = new Option<bool>("--keys-only") { Description = "Print keys without their values" };
        var count = new Option<bool>("--count") { Description = "Print only the number of keys" };
        var reverse = new Option<bool>("--reverse") { Description = "Scan in descending key order" };
        var snapshot = new Option<bool>("--snapshot")
        {
            Description = "Read all ranges from one snapshot, which is the default",
        };
        var noSnapshot = new Option<bool>("--no-snapshot")
        {
            Description = "Read the ranges one after another, as bounded and stale reads do",
        };
        var (flags, queryFlags) = (new ReadFlags(), new QueryFlags());
        var command =
            CommandBuilder.New("scan", "Prints keys and values from one snapshot in key order, separated by a tab.",
                "kvctl scan user/ --limit 10");
        prefix.AddTo(command);
        foreach (var option in (Option[])[start, end, limit, keysOnly, count, reverse, snapshot, noSnapshot])
            command.Add(option);
        queryFlags.AddTo(command);
        flags.AddTo(command);
        command.Validators.Add(result =>
        {
            if (prefix.IsGiven(result) && (result.GetValue(start) is not null || result.GetValue(end) is not null))
                result.AddError("PREFIX cannot be combined with --start or --end");
            if (result.GetValue(limit) < 0) result.AddError("--limit must not be negative");
            if (result.GetValue(snapshot) && result.GetValue(noSnapshot))
                result.AddError("--snapshot cannot be combined with --no-snapshot");
        });
        return builder.Runs(command, (parsed, context, token) =>
        {
            var (consistency, staleness) = flags.Read(parsed);
            if (parsed.GetValue(snapshot) && consistency != KvConsistency.Linearizable)
                throw new CommandException(ExitCode.Usage,
                    "--snapshot is always linearizable and cannot be combined with another consistency level");
            var scan = new KvScanOptions
            {
                Consistency = consistency,
                MaxStaleness = staleness,
                Limit = parsed.GetValue(limit),
                Content = parsed.GetValue(keysOnly) ? KvScanContent.KeysOnly : KvScanContent.KeysAndValues,
                Order = parsed.GetValue(reverse) ? KvScanOrder.Descending : KvScanOrder.Ascending,
            };
            if (parsed.GetValue(snapshot)) scan = scan with { Isolation = KvScanIsolation.Snapshot };
            if (parsed.GetValue(noSnapshot)) scan = scan with { Isolation = KvScanIsolation.PerRange };
            var range = prefix.Read(parsed) is { Length: > 0 } p
                ? KvRange.Prefix(context.Keys.Read(p))
                : new KvRange(context.Keys.Read(parsed.GetValue(start) ?? ""),
                    context.Keys.Read(parsed.GetValue(end) ?? ""));
            var output = parsed.GetValue(count) ? ScanOutput.Count : ScanOutput.Entries;
            var options = new Options(range, scan, output)
            {
                Query = queryFlags.Read(parsed, scan), ReportsTotal = parsed.GetValue(queryFlags.Total),
            };
            return parsed.GetValue(snapshot) && options.Query is not null
                ? throw new CommandException(ExitCode.Usage,
                    "--snapshot cannot be combined with --revision, --sort-by, --total or a revision filter")
                : RunAsync(options, context, token);
        });
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var found = options.Query is not { } query ? null
            : await client.QueryAsync(options.Range, query with { CountOnly = options.Output == ScanOutput.Count },
                cancellationToken);
        if (options.ReportsTotal)
            context.Console.Error.WriteLine(
                $"kvctl: {found!.Count} of {found.TotalCount} keys at revision {found.Revision}");
        if (options.Output == ScanOutput.Count)
        {
            var count = found?.Count ?? await client.CountAsync(options.Range, options.Scan, cancellationToken);
            PrintCount(count, context);
            return ExitCode.Ok;
        }
        var entries = found?.Entries.ToAsyncEnumerable()
            ?? client.ScanAsync(options.Range, options.Scan, cancellationToken);
        await PrintAsync(entries, options.Scan.Content, context);
        return ExitCode.Ok;
    }

    public static void PrintCount(long count, CommandContext context) => context.Print(new CommandOutput
    {
        Columns = ["count"], Rows = [[count]], IsList = false, Text = Encoding.UTF8.GetBytes($"{count}\n"),
    });

    public static async Task PrintAsync(IAsyncEnumerable<KvEntry> entries, KvScanContent content,
        CommandContext context)
    {
        if (context.Format == OutputFormat.Text) await StreamAsync(entries, content, context);
        else context.Print(await CollectAsync(entries, content, context.Keys));
    }

    private static async Task StreamAsync(IAsyncEnumerable<KvEntry> entries, KvScanContent content,
        CommandContext context)
    {
        var buffered = new BufferedStream(context.Console.Output, 1 << 16);
        var shown = new TerminalText(context.Console);
        await foreach (var entry in entries)
        {
            buffered.Write(shown.Field(context.Keys.Write(entry.Key).Span));
            if (content == KvScanContent.KeysAndValues)
            {
                buffered.WriteByte((byte)'\t');
                buffered.Write(shown.Field(entry.Value.Span));
            }
            buffered.WriteByte((byte)'\n');
        }
        await buffered.FlushAsync();
    }

    private static async Task<CommandOutput> CollectAsync(IAsyncEnumerable<KvEntry> entries, KvScanContent content,
        KeyEncoding keys)
    {
        var rows = new List<object?[]>();
        await foreach (var entry in entries)
            rows.Add(content == KvScanContent.KeysAndValues
                ? [keys.Write(entry.Key), entry.Value.Memory, entry.ModRevision, entry.Version]
                : [keys.Write(entry.Key), entry.ModRevision, entry.Version]);
        return CommandOutput.List(content == KvScanContent.KeysAndValues
            ? ["key", "value", "mod_revision", "version"] : ["key", "mod_revision", "version"], rows);
    }
}
