using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class GetCommand
{
    internal sealed record Options(KvBytes Key, KvReadOptions Read, ValueTerminator Ending);

    /// <summary>The terminator that is printed after the value in the text format.</summary>
    internal enum ValueTerminator
    {
        NewLine,
        Nothing,
    }

    public static Command Build(CommandBuilder builder)
    {
        var key = new BytesArgument<string>("KEY") { Description = "The key to read" };
        var flags = new ReadFlags();
        var raw = new Option<bool>("--raw") { Description = "Do not print a newline after the value" };
        var revision = new Option<ulong>("--revision")
        {
            Description = "Read the value as it was at this revision", HelpName = "N",
        };
        var command =
            CommandBuilder.New("get", "Prints the value of a key. Exits with code 3 if the key does not exist.",
                "kvctl put greeting hello && kvctl get greeting --quorum");
        command.Add(key);
        flags.AddTo(command);
        command.Add(raw);
        command.Add(revision);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var (consistency, staleness) = flags.Read(parsed);
            var read = new KvReadOptions
            {
                Consistency = consistency, MaxStaleness = staleness, Revision = parsed.GetValue(revision),
            };
            return RunAsync(
                new Options(context.Keys.Read(parsed.GetValue(key)!), read,
                    parsed.GetValue(raw) ? ValueTerminator.Nothing : ValueTerminator.NewLine), context, token);
        });
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        if (await client.GetAsync(options.Key, options.Read, cancellationToken) is not { } entry)
        {
            context.Console.Error.WriteLine($"kvctl: key '{context.Show(options.Key)}' does not exist");
            return ExitCode.NotFound;
        }
        context.Print(Describe(entry, options.Ending, context.Keys));
        return ExitCode.Ok;
    }

    internal static CommandOutput Describe(KvEntry entry, ValueTerminator ending, KeyEncoding keys)
    {
        byte[] text = ending == ValueTerminator.NewLine
            ? [.. entry.Value.Memory.Span, (byte)'\n'] : entry.Value.Memory.ToArray();
        return new CommandOutput
        {
            Columns = ["key", "value", "create_revision", "mod_revision", "version", .. ExpiryCells.Columns],
            Rows =
            [
                [keys.Write(entry.Key), entry.Value.Memory, entry.CreateRevision, entry.ModRevision, entry.Version,
                    .. ExpiryCells.Of(entry)],
            ],
            IsList = false,
            Text = text,
        };
    }
}
