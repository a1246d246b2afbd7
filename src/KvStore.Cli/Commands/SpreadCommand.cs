using System.CommandLine;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

internal static class SpreadCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var prefix = new BytesArgument<string>("PREFIX") { Description = "The prefix, which must end with /" };
        var command = CommandBuilder.New("spread",
            "Allows splits inside a prefix, so that its keys can use several groups. Transactions over the prefix stay "
            + "atomic. Its revisions, scans and watches lose their single order, and this cannot be undone.",
            "kvctl range spread user/");
        command.Add(prefix);
        return builder.Runs(command, (parsed, context, token) => RunAsync(parsed.GetValue(prefix)!, context, token));
    }

    private static async Task<ExitCode> RunAsync(string prefix, CommandContext context,
        CancellationToken cancellationToken)
    {
        var bytes = context.Keys.Read(prefix);
        await using var client = await context.ConnectAsync(cancellationToken).ConfigureAwait(false);
        await client.Cluster.SpreadPrefixAsync(bytes, null, cancellationToken).ConfigureAwait(false);
        context.Console.Error.WriteLine("""
            kvctl: ranges can now be split inside this prefix. Keys stay together only if they also share the next
            segment, up to its '/'. For programs that use several such units, this means:
              * Transactions stay atomic and need no change. Those that span groups take longer.
              * Revisions of different units are not comparable.
              * A plain scan or count reads one snapshot per range.
              * A watch has no order across units, and needs a resume token instead of a start revision.
            """);
        context.Print(
            CommandResult.List(["keyspace", "spread_prefix"], [[context.Keyspace, context.Keys.Write(bytes)]]));
        return ExitCode.Ok;
    }
}
