using System.CommandLine;
using KvStore.Backup;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

/// <summary><c>kvctl change-feed</c>.</summary>
internal static class ChangeFeedCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var location = new Argument<string>("DIR") { Description = BackupCommand.LocationHelp };
        var prefix = new BytesOption<string?>("--prefix")
        {
            Description = "Print only the keys of --keyspace with this prefix",
            HelpName = "P",
        };
        var from = new Option<string?>("--from")
        {
            Description = "Start with the changes of this second, such as 2026-12-20T14:05:00Z",
            HelpName = "TIME",
        };
        var resume = new Option<string?>("--resume")
        {
            Description = "Resume after the position of a checkpoint",
            HelpName = "POSITION",
        };
        var follow = new Option<bool>("--follow") { Description = "Wait for new changes until interrupted" };
        var keyFile = BackupCommand.KeyFile();

        var command = CommandBuilder.New("change-feed",
            "Prints the changes in a continuous backup as JSON Lines. Without --from and --resume, it starts with a "
            + "reset line, which empties the consumer's copy, and a put for every stored key. A checkpoint line marks "
            + "each consistent state, and has the position from which to resume.",
            "kvctl change-feed backups --prefix user/ --follow");
        command.Add(location);
        foreach (var option in (Option[])[prefix, from, resume, follow, keyFile]) command.Add(option);
        command.Validators.Add(result =>
        {
            if (result.GetValue(from) is not null && result.GetValue(resume) is not null)
                result.AddError("--from cannot be combined with --resume");
        });

        return builder.Runs(command, async (parsed, context, token) =>
        {
            var options = new KvChangeFeedOptions
            {
                Keyspace = context.Keyspace is { Length: > 0 } keyspace ? keyspace
                    : throw new CommandException(ExitCode.Usage, "--keyspace is empty; specify the name of a keyspace"),
                Prefix = context.Keys.Read(parsed.GetValue(prefix) ?? ""),
                From = parsed.GetValue(from) is { } time
                    ? DateTimeOffset.FromUnixTimeSeconds(RecoveryPointArgument.Parse(time, from.Name)) : null,
                ResumeFrom = parsed.GetValue(resume) is { } position ? KvChangeFeedPosition.Parse(position) : null,
                Follow = parsed.GetValue(follow),
            };

            context.Console.ReportsProgress = true;
            using var reporter = new BackupReporter(context.Console);
            using var store =
                BackupCommand.Open(parsed.GetValue(location)!, parsed.GetValue(keyFile), context, reporter);
            await (options.Follow ? FollowAsync(store, options, context, token)
                : PrintAsync(store, options, context, token));
            return ExitCode.Ok;
        });
    }

    private static async Task FollowAsync(KvBackupStore store, KvChangeFeedOptions options, CommandContext context,
        CancellationToken cancellationToken)
    {
        using var reader = context.Console.WatchReader(cancellationToken);
        try
        {
            await PrintAsync(store, options, context, reader.Token);
        }
        catch (OperationCanceledException) when (reader.Token.IsCancellationRequested)
        {
            // An interrupt or a closed pipe is the normal way to stop following.
        }
    }

    private static async Task PrintAsync(KvBackupStore store, KvChangeFeedOptions options, CommandContext context,
        CancellationToken cancellationToken)
    {
        using var printer = new ChangeFeedPrinter(context.Console.Output, context.Keys);
        await foreach (var batch in store.ReadChangeFeedAsync(options, cancellationToken)) printer.Print(batch);
    }
}
