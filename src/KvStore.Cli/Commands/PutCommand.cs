using System.CommandLine;
using KvStore.Client;
using KvStore.Shared.Text;

namespace KvStore.Cli.Commands;

internal static class PutCommand
{
    internal sealed record Options(KvBytes Key, string Value, KvWriteOptions Write);

    public static Command Build(CommandBuilder builder)
    {
        var key = new BytesArgument<string>("KEY") { Description = "The key to write" };
        var value = new BytesArgument<string>("VALUE")
        {
            Description = "The value, or - to read it from standard input",
        };
        var command =
            CommandBuilder.New("put", "Sets the value of a key. Prints the revision of the write.",
                "kvctl put greeting hello");
        var lease = new Option<string?>("--lease")
        {
            Description = "Attach the key to this lease, so that it is deleted when the lease expires", HelpName = "ID",
        };
        command.Add(key);
        command.Add(value);
        command.Add(lease);
        var fence = FenceOption.On(command);
        var ttl = TtlOptions.On(command);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var write = new KvWriteOptions
            {
                Lease = parsed.GetValue(lease) is { } id ? LeaseIds.Parse(id) : KvLeaseId.None,
                Fence = fence.Read(parsed),
            };
            write = ttl.AddTo(write, parsed);
            return RunAsync(new Options(context.Keys.Read(parsed.GetValue(key)!), parsed.GetValue(value)!, write),
                context, token);
        });
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        KvBytes value = options.Value == "-"
            ? await StandardInput.ReadAsync(context.Console, InputLimits.ValueBytesMax, cancellationToken)
            : ByteText.Bytes(options.Value);
        await using var client = await context.ConnectAsync(cancellationToken);
        var result = await client.PutAsync(options.Key, value, options.Write, cancellationToken);
        context.Print(WriteResults.Revision(result.Revision));
        return ExitCode.Ok;
    }
}
