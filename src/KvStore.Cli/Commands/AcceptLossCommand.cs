using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Cli.Recovery;
using KvStore.Client;
using KvStore.Client.Repair;

namespace KvStore.Cli.Commands;

internal static class AcceptLossCommand
{
    private const string Does = """
        Deletes the keys whose current value is corrupt on all replicas, so that backups and moves work again.

        It also compacts the history of the ranges with lost versions, and rebuilds the affected indexes.
        Repeating an interrupted command resumes it.
        """;

    /// <summary>A key stays lost while a transaction locks it, and an old version while its range is moving.</summary>
    private const int PassesMax = 20;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    public static Command Build(CommandBuilder builder)
    {
        var yes = new Option<bool>("--yes") { Description = "Do not ask for confirmation" };
        var force = new Option<bool>("--force")
        {
            Description = "Delete the keys even if a node that is down or behind may have intact copies",
        };
        var command = CommandBuilder.New("accept-loss", Does, "kvctl replica accept-loss --yes");
        command.Add(yes);
        command.Add(force);
        return builder.Runs(command, (parsed, context, token) =>
            RunAsync(new Options(parsed.GetValue(yes), parsed.GetValue(force)), context, token));
    }

    private static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var survey = await LostKeySurvey.TakeAsync(client, int.MaxValue, cancellationToken);
        if (survey.Doubt is { } doubt && !options.Force)
            throw new CommandException(ExitCode.Unavailable,
                $"nothing has changed: {doubt}. Start all nodes, or pass --force if that is impossible");
        if (survey.Groups.Count > 0 && !options.Yes) await ConfirmAsync(survey, context.Console, cancellationToken);

        var deleted = 0L;
        foreach (var (group, _) in survey.Groups)
            deleted += await AcceptAsync(client, group, options, context.Console, cancellationToken);

        context.Print(CommandOutput.One(("deleted_keys", deleted)));
        foreach (var failure in survey.Failures) context.Console.Error.WriteLine($"kvctl: {failure}");
        if (survey.Failures.Count > 0) return ExitCode.Unavailable;

        // A unique index refuses new values until it is rebuilt, so the lost keys could not be written yet.
        List<KvLostKey> accepted = [.. survey.Keys.Where(lost => lost.IsCurrent)];
        await IndexRebuilds.AwaitAsync(client, accepted, context.Console.Error, cancellationToken);
        return ExitCode.Ok;
    }

    private static async Task ConfirmAsync(LostKeySurvey survey, CliConsole console,
        CancellationToken cancellationToken)
    {
        var current = survey.Keys.Count(lost => lost.IsCurrent);
        var question = $"Lost current values: {current}. Lost old versions: {survey.Keys.Count() - current}.\n"
            + "Watches of their ranges may fail as compacted, and continuous backups may need a new full backup.\n"
            + "An index that covers a deleted key cannot be queried until it has been rebuilt.\n"
            + "Delete the keys whose current value is lost, and compact the history of the affected ranges?";
        if (!await console.ConfirmsAsync(question, cancellationToken))
            throw new CommandException(ExitCode.Error,
                "nothing has changed; pass --yes to delete the lost keys without confirmation");
    }

    /// <summary>Removes all lost records of a group, and returns the number of deleted keys.</summary>
    private static async Task<long> AcceptAsync(KvClient client, ulong group, Options options, CliConsole console,
        CancellationToken cancellationToken)
    {
        var deleted = 0L;
        for (var pass = 0; pass < PassesMax; pass++)
        {
            var accepted = await client.Cluster.LostKeys.AcceptAsync(group, options.Force, cancellationToken);
            deleted += accepted.DeletedKeys;
            foreach (var index in accepted.RebuiltIndexes)
                console.Error.WriteLine($"kvctl: the index {index} is being rebuilt; see `kvctl index list`");

            var remaining = await client.Cluster.LostKeys.ListAsync(group, limit: 1, cancellationToken);
            if (remaining.Keys.Count == 0) return deleted;
            await Ambient.Delay(Pause, cancellationToken);
        }

        throw new CommandException(ExitCode.Unavailable,
            $"group {group} still has lost keys, which are locked or in a moving range; repeat this command");
    }

    private sealed record Options(bool Yes, bool Force);
}
