using System.CommandLine;
using System.Text;
using KvStore.Cli.Backups;
using KvStore.Cli.Backups.Storage;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class RestoreCommand
{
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
        var keyFile = BackupCommand.KeyFile();
        var command =
            CommandBuilder.New("restore",
                "Puts a backup's keys into a new, empty cluster, or with --prefix a part of them beside what is there. "
                + "Prints how many. The same restore again goes on after a failure.",
                "kvctl put job/1 x && kvctl backup create backups && kvctl restore backups --prefix job/ --as old/job/");
        command.Add(directory);
        foreach (var option in (Option[])[prefix, instead, into, keyFile]) command.Add(option);
        command.Validators.Add(result =>
        {
            if (result.GetValue(prefix) is null
                && (result.GetValue(instead) is not null || result.GetValue(into) is not null))
                result.AddError("--as and --into say where keys of --prefix go: give it, too");
        });
        return builder.Runs(command, async (parsed, context, token) =>
        {
            var target = RestoreTarget.WholeCluster;
            if (parsed.GetValue(prefix) is { } beginning)
                target =
                    new RestoreTarget(context.Keyspace, context.Keys.Read(beginning),
                        parsed.GetValue(into) ?? context.Keyspace,
                        context.Keys.Read(parsed.GetValue(instead) ?? beginning));
            using var storage = BackupStorage.At(parsed.GetValue(directory)!, context.Console);
            return await RunAsync(await BackupFolder.FindAsync(storage, token).ConfigureAwait(false), target,
                BackupCommand.ReadKey(parsed, keyFile), context, token).ConfigureAwait(false);
        });
    }

    internal static async Task<ExitCode> RunAsync(BackupFolder folder, RestoreTarget target, byte[]? given,
        CommandContext context, CancellationToken cancellationToken)
    {
        Waiting.Silenced = true;
        var manifest = await folder.ReadManifestAsync(given, cancellationToken).ConfigureAwait(false);
        var key = folder.Open(manifest, given);
        await using var client = await context.ConnectAsync(cancellationToken, KvTransport.Session)
            .ConfigureAwait(false);
        var restored =
            await new Restoration(client, folder, manifest, key, target, TimeProvider.System).RunAsync(
                line => context.Console.Error.WriteLine($"kvctl: {line}"), cancellationToken).ConfigureAwait(false);
        context.Print(
            new CommandResult
            {
                Columns = ["restored"], Rows = [[restored]], IsList = false,
                Text = Encoding.UTF8.GetBytes($"{restored}\n"),
            });
        return ExitCode.Ok;
    }
}
