using System.CommandLine;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

internal static class SpreadCommand
{
    private static readonly string[] Consequences =
    [
        "ranges can now be split inside this prefix. Its colocation units end at the next '/'",
        "transactions over several units stay atomic and need no change, but take longer if they span groups",
        "revisions of different units are not comparable",
        "a plain scan or count of several units reads one snapshot per range",
        "a watch has no order across units, and needs a resume token instead of a start revision",
    ];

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
        await using var client = await context.ConnectAsync(cancellationToken);
        await client.Cluster.SpreadPrefixAsync(bytes, null, cancellationToken);
        foreach (var line in Consequences) context.Console.Error.WriteLine($"kvctl: {line}");
        context.Print(
            CommandOutput.List(["keyspace", "spread_prefix"], [[context.Keyspace, context.Keys.Write(bytes)]]));
        return ExitCode.Ok;
    }
}
