using System.CommandLine;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Cli.Transactions;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Protocol.Text;

namespace KvStore.Cli.Commands;

internal static class TransactionCommand
{
    private const string Does = """
        Compares, and then one of two lists of operations, atomically. All keys share the prefix up to the first '/'. Exit code 0 when the compares held, 4 when they did not and the operations of the else branch were carried out.

        Without options the transaction is read from standard input: compares, an empty line, the operations if they hold, an empty line, the operations otherwise.
          compares:    value(KEY) = VALUE   version(KEY) > N   mod(KEY) <= N   create(KEY) != N   lease(KEY) = ID   exists(KEY)   missing(KEY)
                       (START, END) instead of (KEY): for every key of the interval
          operations:  get KEY [END] [--prefix] [--limit N] [--reverse] [--keys-only] [--count]
                       put KEY VALUE [--lease ID] [--prev]
                       del KEY [END] [--prefix] [--prev]
        Texts with blanks or signs stand in double quotes, with \\ \" \n \t \xHH inside. Lines that begin with # say nothing.
        """;

    internal sealed record Options(string[] When, string[] Then, string[] Else, KvWriteOptions Write);

    public static Command Build(CommandBuilder builder)
    {
        var when = Lines("--when", "COMPARE", "A compare; may be given several times");
        var then = Lines("--then", "OPERATION", "An operation if all compares hold; may be given several times");
        var otherwise = Lines("--else", "OPERATION", "An operation otherwise; may be given several times");
        var command =
            CommandBuilder.New("txn", Does,
                """kvctl txn --when "missing(job/1)" --then "put job/1 mine" --else "get job/1" """.TrimEnd());
        command.Add(when);
        command.Add(then);
        command.Add(otherwise);
        var fence = FenceOption.On(command);
        return builder.Runs(command, (parsed, context, token) =>
            RunAsync(
                new Options(parsed.GetValue(when) ?? [], parsed.GetValue(then) ?? [], parsed.GetValue(otherwise) ?? [],
                    new KvWriteOptions { Fence = fence.Read(parsed) }), context, token));
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        var script = await ReadAsync(options, context, cancellationToken).ConfigureAwait(false);
        await using var client = await context.ConnectAsync(cancellationToken).ConfigureAwait(false);
        var result =
            await client.Transaction().When(script.Compares).Then(script.Then).Else(script.Else)
                .CommitAsync(options.Write, cancellationToken).ConfigureAwait(false);
        context.Print(Describe(result, context.Keys, new TerminalText(context.Console)));
        return result.Succeeded ? ExitCode.Ok : ExitCode.CompareFailed;
    }

    private static async Task<TransactionScript> ReadAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        if (options.When.Length + options.Then.Length + options.Else.Length == 0)
        {
            return TransactionScript.Parse(
                await StandardInput.ReadTextAsync(context.Console, InputLimits.ScriptBytesMax,
                    bytes => ByteText.Of(TextDecoding.ToUtf8(bytes)), cancellationToken).ConfigureAwait(false),
                context.Keys);
        }
        var script = new TransactionScript(context.Keys);
        script.Compares.AddRange(options.When.Select(script.Compare));
        script.Then.AddRange(options.Then.Select(script.Operation));
        script.Else.AddRange(options.Else.Select(script.Operation));
        return script;
    }

    private static CommandResult Describe(KvTransactionResult result, KeyEncoding keys, TerminalText shown)
    {
        var text = new StringBuilder($"{(result.Succeeded ? "then" : "else")}, revision {result.Revision}\n");
        foreach (var one in result.Results) text.Append(Text(one, keys, shown));
        var fields =
            CommandResult.One(("succeeded", result.Succeeded), ("revision", result.Revision),
                ("results",
                    CommandResult.List(["operation", "count", "entries"],
                        result.Results.Select(one => Row(one, keys)))));
        return new CommandResult
        {
            Columns = fields.Columns, Rows = fields.Rows, IsList = false,
            Text = Encoding.UTF8.GetBytes(text.ToString()),
        };
    }

    private static object?[] Row(KvOperationResult result, KeyEncoding keys) => result switch
    {
        KvGetResult get => ["get", get.Count, Entries(get.Entries, keys)],
        KvPutResult put => ["put", 1L, Entries(put.Previous is { } previous ? [previous] : [], keys)],
        KvDeleteResult delete => ["del", delete.Deleted, Entries(delete.Previous, keys)],
        _ => throw new InvalidOperationException($"kvctl sends no operation that answers {result.GetType().Name}"),
    };

    private static string Text(KvOperationResult result, KeyEncoding keys, TerminalText shown) => result switch
    {
        KvGetResult { Entries.Count: 0, Count: > 0 } count => $"count {count.Count}\n",
        KvGetResult get => "get\n" + Lines(get.Entries, keys, shown),
        KvPutResult put => "put\n" + Lines(put.Previous is { } previous ? [previous] : [], keys, shown),
        KvDeleteResult delete => $"del {delete.Deleted}\n" + Lines(delete.Previous, keys, shown),
        _ => throw new InvalidOperationException($"kvctl sends no operation that answers {result.GetType().Name}"),
    };

    private static string Lines(IEnumerable<KvEntry> entries, KeyEncoding keys, TerminalText shown) =>
        string.Concat(entries.Select(e =>
            $"  {shown.Field(Printers.Show(keys.Write(e.Key)))}\t{shown.Field(Printers.Show(e.Value.Memory))}\n"));

    private static CommandResult Entries(IEnumerable<KvEntry> entries, KeyEncoding keys) =>
        CommandResult.List(["key", "value", "mod_revision", "version"],
            entries.Select(e => (object?[])[keys.Write(e.Key), e.Value.Memory, e.ModRevision, e.Version]));

    private static BytesOption<string[]> Lines(string name, string what, string does) =>
        new(name) { Description = does, HelpName = what, AllowMultipleArgumentsPerToken = false };
}
