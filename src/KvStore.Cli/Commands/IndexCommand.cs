using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Commands;

internal static class IndexCommand
{
    private const long KeysVerifiedAtCreationMax = 50_000;

    private static readonly string[] StatusColumns =
    [
        "prefix", "index", "fields", "unique", "state", "records_read", "records_estimate", "failure",
        "records_left_out",
    ];

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("index",
            "Creates, queries, verifies and drops secondary indexes on JSON values.", "kvctl index list");
        command.Add(Create(builder));
        command.Add(List(builder));
        command.Add(IndexQueryCommand.Build(builder));
        command.Add(Verify(builder));
        command.Add(Drop(builder));
        return command;
    }

    private static Command Create(CommandBuilder builder)
    {
        var command = CommandBuilder.New("create",
            "Creates an index on the JSON values under a prefix, and waits until the cluster has built it. Repeating "
            + "the command changes nothing, or restarts a build that has failed. Exits with code 4 at a duplicate.",
            "kvctl index create users/ email --field /email --lowercase --unique");
        var index = new IndexArguments(command);
        var field = new Option<string[]>("--field")
        {
            Description = "A JSON Pointer, such as /address/city or /age:integer; may be repeated. TYPE is "
                + $"{IndexFieldText.TypeNames}, and TYPE[] indexes each element of an array. A further "
                + ":required refuses records without the field. Default type: text",
            HelpName = "POINTER[:TYPE]", Required = true,
        };
        var lowercase = new Option<bool>("--lowercase") { Description = "Compare all text fields in lower case" };
        var fold = new Option<bool>("--fold")
        {
            Description = "Compare all text fields regardless of case and of Unicode composition",
        };
        var required = new Option<bool>("--required")
        {
            Description = "Refuse a record in which any field is missing or null, instead of leaving it out",
        };
        var unique = new Option<bool>("--unique") { Description = "Refuse two records with the same values" };
        var noWait = new Option<bool>("--no-wait") { Description = "Do not wait for the build" };
        foreach (var option in (Option[])[field, lowercase, fold, required, unique, noWait]) command.Add(option);
        var tenant = new TenantOptions(command);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var (prefix, name) = index.Read(parsed, context);
            KvIndexField[] fields = [.. parsed.GetRequiredValue(field).Select(IndexFieldText.Parse)];
            if (parsed.GetValue(lowercase))
                fields = ChangeTexts(fields, lowercase, text => text with { IsLowercase = true });
            if (parsed.GetValue(fold)) fields = ChangeTexts(fields, fold, text => text with { IsFolded = true });
            if (parsed.GetValue(required)) fields = [.. fields.Select(each => each with { IsRequired = true })];
            if (tenant.Read(parsed) is { } first) fields = [first, .. fields];
            var definition = new KvIndexDefinition(prefix, name, fields) { IsUnique = parsed.GetValue(unique) };
            return context.WithClientAsync(async client =>
            {
                var status = await (parsed.GetValue(noWait)
                    ? client.Indexes.BeginCreateAsync(definition, token)
                    : client.Indexes.CreateAsync(definition, new BuildProgress(context.Console), token));

                var leftOut = parsed.GetValue(noWait) ? null
                    : await CountLeftOutAsync(client, status, KeysVerifiedAtCreationMax, context, token);
                context.Print(CommandOutput.One([.. StatusColumns.Zip(RowOf(status, leftOut, context.Keys))]));
            }, token);
        });
    }

    private static KvIndexField[] ChangeTexts(KvIndexField[] fields, Option option,
        Func<KvIndexField, KvIndexField> change) =>
        fields.Any(field => field.Type == KvIndexFieldType.Text)
            ? [.. fields.Select(field => field.Type == KvIndexFieldType.Text ? change(field) : field)]
            : throw new CommandException(ExitCode.Usage, $"{option.Name} needs a field of the type text");

    /// <summary>
    /// Returns null if the number is unknown. The counts are no snapshot, so writes can skew it. A per-tenant index
    /// ignores some keys under its prefix, so it needs a verification, which is skipped above the given number of keys.
    /// </summary>
    private static async Task<long?> CountLeftOutAsync(KvClient client, KvIndexStatus status, long verifiedKeysMax,
        CommandContext context, CancellationToken token)
    {
        if (status is not { State: KvIndexState.Ready, Definition: var index }) return null;
        try
        {
            var records = await client.CountAsync(KvRange.Prefix(index.Prefix), cancellationToken: token);
            long leftOut;
            if (index.Fields is not [{ Type: KvIndexFieldType.Tenant }, ..])
                leftOut = records - await client.Indexes.CountAsync(index.Prefix, index.Name, query: null, token);
            else if (records <= verifiedKeysMax)
            {
                var verified = await client.Indexes.VerifyAsync(index.Prefix, index.Name, token);
                (records, leftOut) = (verified.Records, verified.RecordsLeftOut);
            }
            else
            {
                context.Console.Error.WriteLine("kvctl: the prefix has many keys, so the records that the index "
                    + "leaves out were not counted; kvctl index verify counts them");
                return null;
            }
            WarnIfAllAreLeftOut(index.Name, records, leftOut, context);
            return Math.Max(leftOut, 0);
        }
        catch (KvException e)
        {
            context.Console.Error.WriteLine($"kvctl: the index '{index.Name}' could not be counted: {e.Message}");
            return null;
        }
    }

    private static void WarnIfAllAreLeftOut(string name, long records, long leftOut, CommandContext context)
    {
        if (records > 0 && leftOut == records)
            context.Console.Error.WriteLine($"kvctl: warning: the index '{name}' leaves out every record; check the "
                + "spelling and the case of its fields. An index with --required refuses such records");
    }

    private static Command List(CommandBuilder builder)
    {
        var command = CommandBuilder.New("list",
            "Lists the indexes of the keyspace with their fields, their state and the progress of their build.",
            "kvctl index list users/");
        var prefix = new PrefixArgument("List only the indexes whose prefix starts with this one");
        prefix.AddTo(command);
        var count = new Option<bool>("--left-out")
        {
            Description = "Count the records that each index leaves out, which reads the whole index",
        };
        command.Add(count);
        return builder.Runs(command, (parsed, context, token) => context.WithClientAsync(async client =>
        {
            var indexes = await client.Indexes.ListAsync(context.Keys.Read(prefix.Read(parsed) ?? ""), token);
            var rows = new List<object?[]>();
            foreach (var index in indexes)
            {
                var leftOut = parsed.GetValue(count)
                    ? await CountLeftOutAsync(client, index, long.MaxValue, context, token) : null;
                rows.Add(RowOf(index, leftOut, context.Keys));
            }
            context.Print(CommandOutput.List(StatusColumns, rows));
        }, token));
    }

    private static Command Verify(CommandBuilder builder)
    {
        var command = CommandBuilder.New("verify",
            "Compares an index with its records while writes continue. Exits with code 1 if a problem remains.",
            "kvctl index verify users/ email --repair");
        var index = new IndexArguments(command);
        var repair = new Option<bool>("--repair") { Description = "Add missing entries and delete stale ones" };
        command.Add(repair);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            var (prefix, name) = index.Read(parsed, context);
            await using var client = await context.ConnectAsync(token);
            var result = await (parsed.GetValue(repair)
                ? client.Indexes.RepairAsync(prefix, name, token)
                : client.Indexes.VerifyAsync(prefix, name, token));
            WarnIfAllAreLeftOut(name, result.Records, result.RecordsLeftOut, context);
            return Report(result, context);
        });
    }

    internal static ExitCode Report(KvIndexVerification result, CommandContext context)
    {
        List<(string, object?)> fields =
        [
            ("records", result.Records), ("entries", result.Entries), ("problems", result.ProblemCount),
            ("repaired", result.RepairedCount), ("records_left_out", result.RecordsLeftOut),
        ];
        var details = CommandOutput.List(["kind", "key", "repaired", "message"], result.Problems.Select(problem =>
            (object?[])[NameOf(problem.Kind), context.Keys.Write(problem.Key), problem.IsRepaired, problem.Message]));
        if (context.Format == OutputFormat.Json) fields.Add(("details", details));
        else if (result.Problems.Count > 0) context.Print(details);
        context.Print(CommandOutput.One([.. fields]));
        if (result.ProblemCount == result.RepairedCount) return ExitCode.Ok;
        context.Console.Error.WriteLine("kvctl: the index does not match its records; --repair corrects missing and "
            + "stale entries, and duplicate or invalid records must be changed or deleted");
        return ExitCode.Error;
    }

    private static Command Drop(CommandBuilder builder)
    {
        var command = CommandBuilder.New("drop",
            "Removes an index and keeps its records. Exits with code 3 if the index does not exist.",
            "kvctl index drop users/ email");
        var index = new IndexArguments(command);
        return builder.Runs(command, (parsed, context, token) => context.WithClientAsync(async client =>
        {
            var (prefix, name) = index.Read(parsed, context);
            // The result of the drop cannot tell a misspelt name from a drop whose first response was lost.
            if (await client.Indexes.DescribeAsync(prefix, name, token) is { Tenant: { } tenant })
                throw new CommandException(ExitCode.NotFound, $"the index '{name}' on this prefix is the view of the "
                    + $"tenant '{tenant}', which cannot be dropped; drop the per-tenant index on its own prefix");
            await client.Indexes.DropAsync(prefix, name, token);
            context.Print(
                CommandOutput.One(("prefix", context.Keys.Write(prefix)), ("index", name), ("state", "dropped")));
        }, token));
    }

    private static object?[] RowOf(KvIndexStatus index, long? leftOut, KeyEncoding keys) =>
    [
        keys.Write(index.Definition.Prefix), index.Definition.Name,
        string.Join(',', index.Definition.Fields.Select(IndexFieldText.Of)), index.Definition.IsUnique,
        EnumText.Lowercase(index.State), index.RecordsIndexed,
        index.RecordsEstimate > 0 ? index.RecordsEstimate : null, index.Failure?.Message, leftOut,
    ];

    private static string NameOf(KvIndexProblemKind kind) => kind switch
    {
        KvIndexProblemKind.MissingEntry => "missing",
        KvIndexProblemKind.StaleEntry => "stale",
        KvIndexProblemKind.Duplicate => "duplicate",
        KvIndexProblemKind.InvalidRecord => "invalid",
        _ => EnumText.Unknown(kind),
    };

    /// <summary>Prints a line whenever the build has advanced.</summary>
    private sealed class BuildProgress(CliConsole console) : IProgress<KvIndexStatus>
    {
        private long _shown;

        public void Report(KvIndexStatus value)
        {
            if (value.RecordsIndexed == _shown || value.State != KvIndexState.Building) return;
            (_shown, console.ReportsProgress) = (value.RecordsIndexed, true);
            var total = value.RecordsEstimate > 0 ? $" of about {value.RecordsEstimate}" : "";
            console.Error.WriteLine($"kvctl: the build has read {value.RecordsIndexed}{total} records");
        }
    }
}
