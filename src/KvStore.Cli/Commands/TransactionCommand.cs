using System.CommandLine;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Cli.Transactions;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Shared.Text;

namespace KvStore.Cli.Commands;

internal static class TransactionCommand
{
    private const string Does = """
        Runs an atomic transaction: evaluates comparisons, then executes one of two lists of operations.
        Exits with code 0 if all comparisons were true, and with code 4 if the else branch was executed
        or a bound or a patch's test refused the transaction.
        Without --when, --then or --else, the transaction is read from standard input in three parts,
        separated by empty lines: the comparisons, the then branch and the else branch.
          comparisons: value(KEY) = VALUE   version(KEY) > N   mod(KEY) <= N   create(KEY) != N
                       int(KEY) >= N   lease(KEY) = ID   exists(KEY)   missing(KEY)
                       value compares bytes, so 9 is greater than 10; int compares decimal integers
                       (START, END) instead of (KEY) compares every key in the interval
          operations:  get KEY [END] [--prefix] [--limit N] [--reverse] [--keys-only] [--count]
                       put KEY VALUE [--lease ID] [--ttl TIME] [--keep-ttl] [--prev]
                       del KEY [END] [--prefix] [--prev]
          updates:     incr KEY [DELTA] [--min N] [--max N]   min KEY N   max KEY N
                       numbered-put COUNTER PREFIX VALUE
                       patch KEY JSON [--no-value]   merge KEY JSON [--no-value]
                       each with [--lease ID] [--ttl TIME] [--initial-ttl TIME], as in kvctl update
        Put text that contains spaces or operators in double quotes. The escapes are \\ \" \n \t and \xHH.
        Text in single quotes is taken literally. Lines that start with # are comments.
        """;

    internal sealed record Options(string[] When, string[] Then, string[] Else, KvWriteOptions Write);

    public static Command Build(CommandBuilder builder)
    {
        var when = Lines("--when", "COMPARE", "A comparison that must be true; may be repeated");
        var then = Lines("--then", "OPERATION", "An operation to execute if all comparisons are true; may be repeated");
        var otherwise = Lines("--else", "OPERATION",
            "An operation to execute if any comparison is false; may be repeated");
        var command =
            CommandBuilder.New("txn", Does,
                """kvctl txn --when "missing(job/1)" --then "put job/1 mine" --else "get job/1" """.TrimEnd());
        command.Add(when);
        command.Add(then);
        command.Add(otherwise);
        command.Add(new Option<bool>("--across-ranges") { Description = "Has no effect: any keys are allowed" });
        var fence = FenceOption.On(command);
        return builder.Runs(command, (parsed, context, token) =>
            RunAsync(
                new Options(parsed.GetValue(when) ?? [], parsed.GetValue(then) ?? [], parsed.GetValue(otherwise) ?? [],
                    new KvWriteOptions { Fence = fence.Read(parsed) }),
                context, token));
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        var script = await ReadAsync(options, context, cancellationToken);
        if (script is { Compares.Count: 0, Else.Count: > 0 })
            throw new CommandException(ExitCode.Usage, "txn: the else branch can never run, because there is no "
                + "comparison. Add one, or move the operations to the then branch. In standard input, every empty "
                + "line starts the next part: the comparisons, the then branch, the else branch");
        await using var client = await context.ConnectAsync(cancellationToken);
        var transaction = client.Transaction().When(script.Compares).Then(script.Then).Else(script.Else);
        var result = await transaction.CommitAsync(options.Write, cancellationToken);
        context.Print(Describe(result, context.Keys, new TerminalText(context.Console)));
        if (result.Warning is { } warning) context.Console.Error.WriteLine($"kvctl: {warning}");
        if ((result.Succeeded ? script.Then : script.Else).Count == 0)
            context.Console.Error.WriteLine("kvctl: no operation was executed, because the "
                + $"{(result.Succeeded ? "then" : "else")} branch is empty");
        return result.Succeeded ? ExitCode.Ok : ExitCode.CompareFailed;
    }

    private static async Task<TransactionScript> ReadAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        if (options.When.Length + options.Then.Length + options.Else.Length == 0)
        {
            var text =
                await StandardInput.ReadTextAsync(context.Console, InputLimits.ScriptBytesMax, cancellationToken);
            return TransactionScript.Parse(ByteText.Of(text), context.Keys);
        }
        var script = new TransactionScript(context.Keys);
        script.Compares.AddRange(options.When.Select(script.Compare));
        script.Then.AddRange(options.Then.Select(script.Operation));
        script.Else.AddRange(options.Else.Select(script.Operation));
        return script;
    }

    private static CommandOutput Describe(KvTransactionResult result, KeyEncoding keys, TerminalText shown)
    {
        var text = new StringBuilder($"{(result.Succeeded ? "then" : "else")}, revision {result.Revision}\n");
        foreach (var one in result.Results) text.Append(Text(one, keys, shown));
        var fields =
            CommandOutput.One(("succeeded", result.Succeeded), ("revision", result.Revision),
                ("results",
                    CommandOutput.List(["operation", "count", "entries"],
                        result.Results.Select(one => Row(one, keys)))));
        return new CommandOutput
        {
            Columns = fields.Columns, Rows = fields.Rows, IsList = false,
            Text = Encoding.UTF8.GetBytes(text.ToString()),
        };
    }

    private static object?[] Row(KvOperationResult result, KeyEncoding keys) => result switch
    {
        KvGetResult get => ["get", get.Count, Entries(get.Entries, keys)],
        KvPutResult put => ["put", 1L, Entries(put.Previous is { } previous ? [previous] : [], keys)],
        KvUpdateResult update => ["update", update.Changed ? 1L : 0L, Entries([EntryOf(update)], keys)],
        KvDeleteResult delete => ["del", delete.Deleted, Entries(delete.Previous, keys)],
        _ => throw new InvalidOperationException($"unexpected operation result {result.GetType().Name}"),
    };

    private static string Text(KvOperationResult result, KeyEncoding keys, TerminalText shown) => result switch
    {
        KvGetResult { Entries.Count: 0, Count: > 0 } count => $"count {count.Count}\n",
        KvGetResult get => "get\n" + Lines(get.Entries, keys, shown),
        KvPutResult put => "put\n" + Lines(put.Previous is { } previous ? [previous] : [], keys, shown),
        KvUpdateResult update => "update\n" + Lines([EntryOf(update)], keys, shown),
        KvDeleteResult delete => $"del {delete.Deleted}\n" + Lines(delete.Previous, keys, shown),
        _ => throw new InvalidOperationException($"unexpected operation result {result.GetType().Name}"),
    };

    /// <summary>The result of an update has no revisions and no version, so they are shown as 0.</summary>
    private static KvEntry EntryOf(KvUpdateResult update) => new(update.Key, update.Value, 0, 0, 0, KvLeaseId.None);

    private static string Lines(IEnumerable<KvEntry> entries, KeyEncoding keys, TerminalText shown) =>
        string.Concat(entries.Select(e =>
            $"  {shown.Field(Printers.Show(keys.Write(e.Key)))}\t{shown.Field(Printers.Show(e.Value.Memory))}\n"));

    private static CommandOutput Entries(IEnumerable<KvEntry> entries, KeyEncoding keys) =>
        CommandOutput.List(["key", "value", "mod_revision", "version", .. ExpiryCells.Columns], entries.Select(e =>
            (object?[])[keys.Write(e.Key), e.Value.Memory, e.ModRevision, e.Version, .. ExpiryCells.Of(e)]));

    private static BytesOption<string[]> Lines(string name, string what, string does) =>
        new(name) { Description = does, HelpName = what, AllowMultipleArgumentsPerToken = false };
}
