using System.CommandLine;
using System.Text;
using KvStore.Backup.Clusters;
using KvStore.Backup.Restores;
using KvStore.Backup.Storage;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class RestoreCommand
{
    private enum Users { With, Without, Only }

    public static Command Build(CommandBuilder builder)
    {
        var directory = new Argument<string>("DIR")
        {
            Description = "A backup's own folder, or where backups are kept: then the newest one",
        };
        var prefix = new BytesOption<string?>("--prefix")
        {
            Description = "Only keys of --keyspace that begin with it; \"\": all of them", HelpName = "P",
        };
        var instead = new BytesOption<string?>("--as")
        {
            Description = "With --prefix: what the restored keys begin with instead", HelpName = "P",
        };
        var into = new Option<string?>("--into")
        {
            Description = "With --prefix: the keyspace that gets them", HelpName = "NAME",
        };
        var at = new Option<string?>("--at")
        {
            Description = "As it was when this second began, like 2026-12-20T14:05:00Z; default: all that is saved",
            HelpName = "TIME",
        };
        var users = new Option<string?>("--users")
        {
            Description = "Of a whole cluster: restore with its users and roles (default), without, or only them",
            HelpName = "with|without|only",
        };
        users.AcceptOnlyFromAmong("with", "without", "only");
        var keyFile = BackupCommand.KeyFile();
        var command =
            CommandBuilder.New("restore",
                "Puts a backup's keys into a new, empty cluster, or with --prefix a part of them beside what is there. "
                + "Prints how many. The same restore again goes on after a failure.",
                "kvctl put job/1 x && kvctl backup create backups && kvctl restore backups --prefix job/ --as old/job/");
        command.Add(directory);
        foreach (var option in (Option[])[at, prefix, instead, into, users, keyFile]) command.Add(option);
        command.Validators.Add(result =>
        {
            if (result.GetValue(prefix) is null
                && (result.GetValue(instead) is not null || result.GetValue(into) is not null))
                result.AddError("--as and --into say where keys of --prefix go: give it, too");
            if (result.GetValue(prefix) is not null && result.GetResult(users) is not null)
                result.AddError("--prefix restores no users: leave --users out");
        });
        return builder.Runs(command, async (parsed, context, token) =>
        {
            var target = RestoreTarget.WholeCluster;
            if (parsed.GetValue(prefix) is { } beginning)
                target =
                    new RestoreTarget(context.Keyspace, context.Keys.Read(beginning),
                        parsed.GetValue(into) ?? context.Keyspace,
                        context.Keys.Read(parsed.GetValue(instead) ?? beginning));
            long? moment = parsed.GetValue(at) is { } text ? RecoveryPointArgument.Parse(text, at.Name) : null;
            using var storage = BackupStorage.At(parsed.GetValue(directory)!, context.Console.Environment);
            Waiting.Silenced = true;
            var source = await RestoreSource.FindAsync(storage, moment, BackupCommand.ReadKey(parsed, keyFile), token)
                .ConfigureAwait(false);
            var wanted = Enum.Parse<Users>(parsed.GetValue(users) ?? "with", ignoreCase: true);
            return await RunAsync(source, target, target.IsWhole ? wanted : Users.Without, context, token)
                .ConfigureAwait(false);
        });
    }

    /// <summary>Last, since the first users close the cluster to whoever restores.</summary>
    private static async Task RestoreUsersAsync(RestoreSource source, KvClient client, Users users,
        CancellationToken cancellationToken)
    {
        var saved = await source.ReadUsersAsync(cancellationToken).ConfigureAwait(false);
        if (saved.Length == 0 && users == Users.Only)
            throw new CommandException(ExitCode.NotFound, $"{source.Folder.Path} has no users");
        try
        {
            if (saved.Length > 0) await client.Users.ImportAsync(saved, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (users == Users.With)
        {
            throw new CommandException(ExitCodes.Of(e),
                $"all keys are restored, but not the users (the same command with --users only does that): {e.Message}");
        }
    }

    private static async Task<ExitCode> RunAsync(RestoreSource source, RestoreTarget target, Users users,
        CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken, KvTransport.Session)
            .ConfigureAwait(false);
        var restored = users == Users.Only ? 0
            : await new Restorer(new ConnectedCluster(client), target, TimeProvider.System)
                .RunAsync(source, BackupCommand.Teller(context), cancellationToken).ConfigureAwait(false);
        if (users != Users.Without)
            await RestoreUsersAsync(source, client, users, cancellationToken).ConfigureAwait(false);
        context.Print(
            new CommandResult
            {
                Columns = ["restored"], Rows = [[restored]], IsList = false,
                Text = Encoding.UTF8.GetBytes($"{restored}\n"),
            });
        return ExitCode.Ok;
    }
}
