using System.CommandLine;
using System.Runtime.CompilerServices;
using System.Text;
using KvStore.Cli.Exchange;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class ImportCommand
{
    private const string Does = """
        Imports JSON records, CSV, or the output of kvctl export, etcdctl get -w json or consul kv export.
        Prints the number of keys. Other keys are not changed, and a failed import can be repeated.
        The indexes of an export are created after its keys. Expired keys and keys with a lease are left out.
        The input may be compressed with gzip. Entries without a keyspace go to --keyspace.
        """;

    private sealed record Options(string? File, Encoding Encoding, RecordFormat? Records, DuplicatePolicy? Duplicates,
        bool IsDryRun)
    {
        public required LifetimeCheck Lifetimes { get; init; }

        public bool SkipsIndexes { get; init; }
    }

    public static Command Build(CommandBuilder builder)
    {
        var file = new Option<string?>("--file")
        {
            Description = "Read this file instead of standard input", HelpName = "FILE",
        };
        var encoding = new Option<string?>("--encoding")
        {
            Description = "The encoding of an input without a byte order mark, such as windows-1252, iso-8859-2 or "
                + "shift_jis. Default: utf-8",
            HelpName = "NAME",
        };
        var duplicates = new Option<DuplicatePolicy?>("--on-duplicate")
        {
            Description = "If two records have the same key: stop, or keep the first or the last. Default: stop with a "
                + "key template, and otherwise last, with a warning only among the first 524,288 keys",
            HelpName = "stop|first|last",
        };
        var leasedKeys = new Option<LeasedKeyPolicy>("--leased-keys")
        {
            Description = "Leases are not copied, so skip the keys that had one, or import them as keys that never "
                + "expire. Default: skip",
            HelpName = "skip|permanent",
        };
        var reviveExpired = new Option<bool>("--revive-expired")
        {
            Description = "Count the TTL of each exported key from the import instead of keeping its deadline, which "
                + "revives the keys that have expired since the export",
        };
        var noIndexes = new Option<bool>("--no-indexes") { Description = "Do not create the indexes of an export" };
        var dryRun = new Option<bool>("--dry-run")
        {
            Description = "Check the whole input, its sizes and its keyspaces, and show its first entries, without "
                + "writing. The cluster is asked only about keyspaces other than default and etcd, and about sizes "
                + "above the default limits",
        };
        var command = CommandBuilder.New("import", Does, "kvctl export user/ | kvctl import --keyspace etcd");
        command.Add(file);
        command.Add(encoding);
        var records = new RecordOptions(command);
        foreach (var option in (Option[])[duplicates, leasedKeys, reviveExpired, noIndexes, dryRun])
            command.Add(option);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var format = records.Read(parsed);
            var policy = format is null ? parsed.GetValue(duplicates)
                : parsed.GetValue(duplicates) ?? DuplicatePolicy.Stop;
            var ttlStart = parsed.GetValue(reviveExpired) ? TtlStart.Import : TtlStart.Export;
            var options = new Options(parsed.GetValue(file), EncodingNames.Find(parsed.GetValue(encoding) ?? "utf-8"),
                format, policy, parsed.GetValue(dryRun))
            {
                Lifetimes = new(parsed.GetValue(leasedKeys), ttlStart, Ambient.Time),
                SkipsIndexes = parsed.GetValue(noIndexes),
            };
            var credentials = context.Credentials with { Key = records.ReadKeyFile(parsed) ?? context.Credentials.Key };
            return RunAsync(options, context with { Credentials = credentials }, token);
        });
    }

    private static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var file = options.File is null or "-" ? null : Open(options.File);
        var stream = file ?? context.Console.Input;
        using var reporter = new ImportReporter(context.Console, stream, Ambient.Time);
        using var duplicates = new DuplicateCheck(options.Duplicates, context, reporter)
        {
            FindsAll = options.IsDryRun,
        };
        var input = new ImportInput(stream, context.Keys, options.Records, reporter.WriteLine)
        {
            Encoding = options.Encoding,
        };

        List<EntryLine> indexes = [];
        var entries = AdmitAsync(input, duplicates, indexes.Add, reporter, cancellationToken);
        var count = await (options.IsDryRun
            ? new DryRun(context, reporter, options.Lifetimes).CheckAsync(entries, cancellationToken)
            : WriteAsync(entries, options.SkipsIndexes ? [] : indexes, options.Lifetimes, context, reporter,
                cancellationToken));

        options.Lifetimes.Report(reporter.WriteLine);
        reporter.Clear();
        context.Print(new CommandOutput
        {
            Columns = [options.IsDryRun ? "checked" : "imported"], Rows = [[count]], IsList = false,
            Text = Encoding.UTF8.GetBytes($"{count}\n"),
        });
        return ExitCode.Ok;
    }

    private static FileStream Open(string path)
    {
        try
        {
            // A spreadsheet program on Windows keeps its file open for writing.
            return new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, bufferSize: 0);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Usage,
                $"the file {path} cannot be read: {(Directory.Exists(path) ? "it is a directory" : e.Message)}");
        }
    }

    private static async IAsyncEnumerable<EntryLine> AdmitAsync(ImportInput input, DuplicateCheck duplicates,
        Action<EntryLine> addIndex, ImportReporter reporter,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var records = 0L;
        await foreach (var entry in input.ReadAsync(cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (entry.Index is not null) addIndex(entry);
            else if (duplicates.Admit(entry, ++records)) yield return entry;
            reporter.Report(records);
        }
        duplicates.Finish();
    }

    /// <param name="indexes">The lines with indexes, which are complete when the entries have been read.</param>
    private static async Task<long> WriteAsync(IAsyncEnumerable<EntryLine> entries, List<EntryLine> indexes,
        LifetimeCheck lifetimes, CommandContext context, ImportReporter reporter, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken, KvTransport.Bulk);
        var writer = new ImportWriter(client, context.Keyspace, lifetimes);
        try
        {
            try
            {
                await foreach (var entry in entries.WithCancellation(cancellationToken))
                    await writer.AddAsync(entry, cancellationToken);
            }
            finally
            {
                // Entries that precede an invalid line are still written.
                await writer.FlushAsync(cancellationToken);
            }

            foreach (var line in indexes)
                await IndexTransfer.CreateAsync(client.Keyspace(line.Keyspace ?? context.Keyspace), line.Index!,
                    line.Line, cancellationToken);
        }
        catch (Exception e) when (e is CommandException or IOException or OperationCanceledException)
        {
            reporter.WriteLine($"{writer.Written} keys were written before the import failed");
            throw;
        }
        if (writer.HadFlags > 0)
            reporter.WriteLine($"{writer.HadFlags} of the keys had Consul flags; they were imported without them");
        return writer.Written;
    }
}
