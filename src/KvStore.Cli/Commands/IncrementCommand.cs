using System.CommandLine;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class IncrementCommand
{
    internal sealed record Options(KvBytes Key, long Delta, KvWriteOptions Write);

    public static Command Build(CommandBuilder builder)
    {
        var key = new BytesArgument<string>("KEY") { Description = "The key of the counter" };
        var delta = new Argument<long>("DELTA")
        {
            Description = "The amount to add; may be negative", DefaultValueFactory = _ => 1,
        };
        var command =
            CommandBuilder.New("incr",
                "Atomically increments a counter and prints its new value. A missing key counts as 0.",
                "kvctl incr visits 5");
        command.Add(key);
        command.Add(delta);
        var fence = FenceOption.On(command);
        var ttl = TtlOptions.On(command, without: "Without it, the key keeps its TTL or lease");
        var clearTtl = new Option<bool>("--clear-ttl") { Description = "Remove the key's TTL and lease" };
        command.Add(clearTtl);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var write = new KvWriteOptions { Fence = fence.Read(parsed), ClearTimeToLive = parsed.GetValue(clearTtl) };
            var counter = context.Keys.Read(parsed.GetValue(key)!);
            return RunAsync(new Options(counter, parsed.GetValue(delta), ttl.AddTo(write, parsed)), context, token);
        });
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var result =
            await client.IncrementAsync(options.Key, options.Delta, options.Write, cancellationToken);
        var fields = CommandOutput.One(("value", result.Value), ("revision", result.Revision));
        context.Print(
            new CommandOutput
            {
                Columns = fields.Columns, Rows = fields.Rows, IsList = false,
                Text = Encoding.UTF8.GetBytes($"{result.Value}\n"),
            });
        return ExitCode.Ok;
    }
}
