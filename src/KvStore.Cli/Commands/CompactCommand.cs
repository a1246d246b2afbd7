using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>Discards the history of one range, or shows how much of it is left.</summary>
internal static class CompactCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var revision = new Argument<ulong?>("REVISION")
        {
            Description = "The oldest revision to keep. Without it, nothing is discarded",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var key = new BytesOption<string?>("--range-of")
        {
            Description = "Any key of the range; required if the keyspace has several ranges", HelpName = "KEY",
        };
        var command =
            CommandBuilder.New("compact",
                "Discards the history of one range before a revision, and prints the oldest and the newest revision "
                + "that can be read. Current values are not affected.",
                "kvctl compact --range-of user/1");
        command.Add(revision);
        command.Add(key);
        return builder.Runs(command, (parsed, context, token) => RunAsync(parsed.GetValue(revision),
            parsed.GetValue(key) is { } text ? context.Keys.Read(text) : (KvBytes?)null, context, token));
    }

    private static async Task<ExitCode> RunAsync(ulong? revision, KvBytes? key, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        if (key is null)
            await RequireSingleRangeAsync(client, context.Keyspace, cancellationToken);
        if (revision is { } oldest)
            await client.CompactAsync(oldest, key ?? default(KvBytes), cancellationToken);
        var bounds =
            await client.GetRevisionBoundsAsync(key ?? default(KvBytes), cancellationToken);
        context.Print(CommandOutput.One(("oldest_revision", bounds.Oldest), ("newest_revision", bounds.Newest)));
        return ExitCode.Ok;
    }

    private static async Task RequireSingleRangeAsync(IKvClient client, string keyspace,
        CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        if (map.Ranges.Count(range => range.Keyspace == keyspace) > 1)
            throw new CommandException(ExitCode.Usage,
                "the keyspace has several ranges, each with its own revisions; select one with --range-of");
    }
}
