using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Cli.PrefixUpdates;
using KvStore.Client;
using KvStore.Shared.Text;

namespace KvStore.Cli.Commands;

/// <summary>The atomic updates, each as a subcommand of <c>kvctl update</c>.</summary>
internal static class UpdateCommand
{
    private delegate Task<RequestedUpdate> UpdateReader(ParseResult parsed, CommandContext context,
        CancellationToken token);

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("update",
            "Changes a value, or every value of a prefix, atomically in the server. Updates never conflict, and a key "
            + "keeps its lease and TTL.",
            "kvctl update incr seats 2 --max 100");
        command.Add(Increment(builder));
        command.Add(Extremum(builder, "min", "less", RequestedUpdate.KeepMinimum));
        command.Add(Extremum(builder, "max", "greater", RequestedUpdate.KeepMaximum));
        command.Add(NumberedPut(builder));
        command.Add(Patch(builder, CommandBuilder.New("merge",
            "Applies a JSON Merge Patch (RFC 7396), and prints the new document. Creates a missing key.",
            """kvctl update merge user/7 '{"tags":["new"]}'"""), RequestedUpdate.MergePatch));
        command.Add(Patch(builder, CommandBuilder.New("patch",
            "Applies a JSON Patch (RFC 6902), and prints the new document. Exits with code 4 if a test fails.",
            """kvctl update merge user/7 {} && kvctl update patch user/7 '[{"op":"add","path":"/age","value":41}]'"""),
            RequestedUpdate.JsonPatch));
        return command;
    }

    private static Command Increment(CommandBuilder builder)
    {
        var delta = new Argument<long>("DELTA")
        {
            Description = "The amount to add; may be negative", DefaultValueFactory = _ => 1,
        };
        var minimum = new Option<long?>("--min") { Description = "The lowest permitted result", HelpName = "N" };
        var maximum = new Option<long?>("--max") { Description = "The highest permitted result", HelpName = "N" };
        var command = CommandBuilder.New("incr",
            "Adds to an integer, and prints the new value. A missing key counts as 0. If the result would be out of "
            + "bounds, reports the current value and exits with code 4.", "kvctl update incr seats 2 --max 100");
        command.Add(minimum);
        command.Add(maximum);
        return Runs(builder, command, [delta], new PrefixUpdateOptions(), (parsed, _, _) => Task.FromResult(
            RequestedUpdate.Increment(parsed.GetValue(delta), parsed.GetValue(minimum), parsed.GetValue(maximum))));
    }

    private static Command Extremum(CommandBuilder builder, string name, string relation,
        Func<long, RequestedUpdate> create)
    {
        var number = new Argument<long>("NUMBER") { Description = "The integer to compare and store" };
        var command = CommandBuilder.New(name,
            $"Stores an integer if it is {relation} than the key's value or the key is missing, and prints the result.",
            $"kvctl update {name} score/{name} 120");
        return Runs(builder, command, [number], new PrefixUpdateOptions(),
            (parsed, _, _) => Task.FromResult(create(parsed.GetValue(number))));
    }

    private static Command NumberedPut(CommandBuilder builder)
    {
        var prefix = new BytesArgument<string>("PREFIX")
        {
            Description = "The prefix of the new key, which is followed by the number with 20 digits",
        };
        var value = InputArgument("VALUE");
        var command = CommandBuilder.New("numbered-put",
            "Increments the counter KEY, stores a value under its new number, and prints the new key. The TTL and "
            + "lease options apply to the new key.", "kvctl update numbered-put log/last log/entry/ started");
        return Runs(builder, command, [prefix, value], prefixOptions: null, async (parsed, context, token) =>
            new RequestedUpdate(KvUpdate.NumberedPut(context.Keys.Read(parsed.GetValue(prefix)!),
                await ReadAsync(parsed.GetValue(value)!, context, token)), command.Name));
    }

    private static Command Patch(CommandBuilder builder, Command command, Func<KvBytes, RequestedUpdate> create)
    {
        var patch = InputArgument("PATCH");
        var noValue = new Option<bool>("--no-value")
        {
            Description = "Do not return the new document",
        };
        command.Add(noValue);
        return Runs(builder, command, [patch], new PrefixUpdateOptions(), async (parsed, context, token) =>
        {
            var text = parsed.GetValue(patch)!;
            var requested = create(text == "-"
                ? await StandardInput.ReadTextAsync(context.Console, InputLimits.ValueBytesMax, token)
                : ByteText.Bytes(text));
            return parsed.GetValue(noValue) ? requested with { Update = requested.Update.WithoutValue() } : requested;
        });
    }

    private static BytesArgument<string> InputArgument(string name) =>
        new(name) { Description = $"The {name.ToLowerInvariant()}, or - to read it from standard input" };

    private static async Task<KvBytes> ReadAsync(string text, CommandContext context, CancellationToken token) =>
        text == "-"
            ? await StandardInput.ReadAsync(context.Console, InputLimits.ValueBytesMax, token) : ByteText.Bytes(text);

    /// <summary>Adds the key, the given arguments and the common options to a command, and sets its handler.</summary>
    /// <param name="prefixOptions">Null if the update cannot be applied to a prefix.</param>
    private static Command Runs(CommandBuilder builder, Command command, Argument[] arguments,
        PrefixUpdateOptions? prefixOptions, UpdateReader read)
    {
        var key = new BytesArgument<string>("KEY")
        {
            Description = prefixOptions is null ? "The key to update" : "The key to update, or with --prefix a prefix",
        };
        var ttl = new Option<string?>("--ttl")
        {
            Description = "Delete the key after this time, such as 30s or 12h", HelpName = "TIME",
        };
        var initialTtl = new Option<string?>("--initial-ttl")
        {
            Description = "Like --ttl, but only if this update creates the key", HelpName = "TIME",
        };
        var lease = new Option<string?>("--lease") { Description = "Attach the key to this lease", HelpName = "ID" };
        foreach (var argument in arguments.Prepend(key)) command.Add(argument);
        command.Add(ttl);
        command.Add(initialTtl);
        command.Add(lease);
        var fence = FenceOption.On(command);
        prefixOptions?.AddTo(command, singleKeyOptions: [ttl, initialTtl, lease]);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            var write = new KvWriteOptions
            {
                Fence = fence.Read(parsed),
                Lease = parsed.GetValue(lease) is { } id ? LeaseIds.Parse(id) : KvLeaseId.None,
                TimeToLive = parsed.GetValue(ttl) is { } time ? TtlOptions.Parse(time, ttl.Name) : null,
            };
            var (updated, requested) = (context.Keys.Read(parsed.GetValue(key)!), await read(parsed, context, token));
            if (prefixOptions?.Read(parsed, updated, context.Keys) is { } settings)
                return await PrefixUpdateCommand.RunAsync(requested, settings, write, context, token);

            var update = requested.Update;
            if (parsed.GetValue(initialTtl) is { } initial)
                update = update.WithInitialTimeToLive(TtlOptions.Parse(initial, initialTtl.Name));
            return await RunAsync(updated, update, write, context, token);
        });
    }

    private static async Task<ExitCode> RunAsync(KvBytes key, KvUpdate update, KvWriteOptions write,
        CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var result = await client.UpdateAsync(key, update, write, cancellationToken);
        var fields = CommandOutput.One(("key", context.Keys.Write(result.Key)), ("value", result.Value.Memory),
            ("changed", result.Changed), ("revision", result.Revision));
        // Print the new value. For a numbered put, print the generated key instead. It is the only update whose result
        // has a different key from the request.
        KvBytes shown = result.Key == key ? result.Value : Printers.Show(context.Keys.Write(result.Key));
        context.Print(new CommandOutput
        {
            Columns = fields.Columns, Rows = fields.Rows, IsList = false,
            // Only an omitted document is empty.
            Text = shown.Length == 0
                ? [] : (byte[])[.. new TerminalText(context.Console).Block(shown.Span), (byte)'\n'],
        });
        return ExitCode.Ok;
    }
}
