using System.CommandLine;
using System.Text;
using KvStore.Backup;
using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Standby;

namespace KvStore.Cli.Commands;

/// <summary><c>kvctl standby</c>. The global options select the standby, except for close and reopen.</summary>
internal static class StandbyCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("standby", "Runs and promotes a standby cluster at a second site.",
            "kvctl standby status");
        var status = CommandBuilder.New("status",
            "Shows the cluster's role. For a standby, it also shows the time before which it has all writes.",
            "kvctl standby status -o table");
        Command[] commands =
        [
            Run(builder),
            builder.Runs(status, (_, context, token) => context.WithClientAsync(async client =>
                context.Print(StandbyStatus.Describe(await client.Cluster.Standby.GetRoleAsync(token))), token)),
            Verify(builder), Promote(builder), Switchover(builder), Abort(builder),
            Close(builder), Reopen(builder),
        ];
        foreach (var each in commands) command.Add(each);
        return command;
    }

    private static Command Run(CommandBuilder builder)
    {
        var delay = new Option<string?>("--delay")
        {
            Description = "Stay this far behind, such as 1h, as a guard against mistakes", HelpName = "TIME",
        };
        var withoutUsers = new Option<bool>("--without-users") { Description = "Do not copy users and roles" };
        var command = CommandBuilder.New("run",
            "Makes an empty cluster a standby, and applies a continuous backup to it until it is promoted. The "
            + "standby stores the progress, so the same command resumes after an interruption.",
            "kvctl standby run backups --endpoints 127.0.0.1:7111");
        return WithBackup(builder, command, [delay, withoutUsers], async (parsed, _, _, standby, backup, token) =>
        {
            var options = new KvStandbyOptions
            {
                Delay = BackupCommand.ReadAge(parsed, delay) ?? TimeSpan.Zero,
                WithoutUsers = parsed.GetValue(withoutUsers),
            };
            try
            {
                await standby.RunAsync(backup!, options, token);
            }
            catch (OperationCanceledException) when (token.IsCancellationRequested)
            {
                // An interrupt is the normal way to stop the follower.
                return ExitCode.Ok;
            }
            return ExitCode.Ok;
        });
    }

    private static Command Promote(CommandBuilder builder)
    {
        var (yes, torn) = (Yes(), new Option<bool>("--allow-torn")
        {
            Description = "Without DIR: accept parts of transactions if the follower stopped in the middle of a second",
        });
        var at = new Option<string?>("--at")
        {
            Description = "Catch up only to this time; default: the newest data", HelpName = "TIME",
        };
        var trial = new Option<bool>("--trial")
        {
            Description = "Only test the promotion: the primary, its backup and its clients are not affected",
        };
        var command = CommandBuilder.New("promote",
            "Opens a standby for writes after its primary is lost. Prints the time before which it has every write. "
            + "With DIR, it first catches up, and the old primary's backup then closes that cluster.",
            "kvctl standby promote backups --endpoints 127.0.0.1:7111");
        Option[] flags = [at, torn, trial, yes];
        return WithBackup(builder, command, flags, async (parsed, context, client, standby, backup, token) =>
        {
            var options = new KvPromotionOptions
            {
                RecoveryPoint = parsed.GetValue(at) is { } text
                    ? DateTimeOffset.FromUnixTimeSeconds(RecoveryPointArgument.Parse(text, at.Name)) : null,
                AllowTornTransactions = parsed.GetValue(torn),
                IsTrial = parsed.GetValue(trial),
            };
            var role = await client.Cluster.Standby.GetRoleAsync(token);
            var risk = options.IsTrial ? "After the trial, it no longer protects the primary"
                : "Later writes that the backup has not stored will be lost, and the primary will be closed";
            if (!parsed.GetValue(yes) && role is { AppliedUntil: not null, Kind: not KvClusterRoleKind.Primary })
                await ConfirmAsync(context, $"{StandbyStatus.Explain(role)}. {risk}", token);
            return PrintPoint(context, await standby.PromoteAsync(backup, options, token));
        }, ArgumentArity.ZeroOrOne);
    }

    private static Command Switchover(CommandBuilder builder)
    {
        var (primary, wait) = (Primary(isRequired: true), Wait());
        var command = CommandBuilder.New("switchover",
            "Closes the primary to writes, waits until the standby has all of them, and promotes the standby.",
            "kvctl standby switchover backups --endpoints 127.0.0.1:7111 --primary 127.0.0.1:7101");
        return WithBackup(builder, command, [primary, wait], async (parsed, context, _, standby, backup, token) =>
        {
            var timeout = Durations.Parse(parsed.GetValue(wait)!, wait.Name, TimeSpan.FromDays(1));
            await using var old = await (context with { Endpoints = parsed.GetValue(primary)! }).ConnectAsync(token);
            return PrintPoint(context, await standby.SwitchOverAsync(backup!, old, timeout, token));
        });
    }

    private static Command Verify(CommandBuilder builder)
    {
        var (primary, wait) = (Primary(isRequired: true), Wait());
        var command = CommandBuilder.New("verify",
            "Compares the keys, keyspaces, indexes and users of a standby and its primary. Exits with code 4 if they "
            + "differ.",
            "kvctl standby verify backups --endpoints 127.0.0.1:7111 --primary 127.0.0.1:7101");
        return WithBackup(builder, command, [primary, wait], async (parsed, context, _, standby, backup, token) =>
        {
            var timeout = Durations.Parse(parsed.GetValue(wait)!, wait.Name, TimeSpan.FromDays(1));
            await using var source = await (context with { Endpoints = parsed.GetValue(primary)! }).ConnectAsync(token);
            var result = await standby.VerifyAsync(backup!, source, timeout, token);
            foreach (var each in result.Examples)
            {
                var subject = each.Definition ?? $"key {context.Show(each.Key)} of '{each.Keyspace}'";
                context.Console.Error.WriteLine($"kvctl: the {subject} {each.Description}");
            }
            context.Print(CommandOutput.One(("time", BackupCommand.Format(result.Time)), ("keys", result.Keys),
                ("differences", result.Differences)));
            return result.Differences == 0 ? ExitCode.Ok : ExitCode.CompareFailed;
        });
    }

    private static Command Abort(CommandBuilder builder)
    {
        var primary = Primary(isRequired: false);
        var command = CommandBuilder.New("abort",
            "Undoes a promotion or switchover that has failed, so that the follower continues. With --primary, it "
            + "then reopens the primary.", "kvctl standby abort --endpoints 127.0.0.1:7111 --primary 127.0.0.1:7101");
        command.Add(primary);
        return builder.Runs(command, (parsed, context, token) => context.WithClientAsync(async client =>
        {
            await using var old = parsed.GetValue(primary) is { } endpoints
                ? await (context with { Endpoints = endpoints }).ConnectAsync(token) : null;
            await new KvStandby(client).AbortAsync(old, token);
        }, token));
    }

    private static Command Close(CommandBuilder builder)
    {
        var successor = new Option<string?>("--successor")
        {
            Description = "The cluster id of the promoted standby; also refuse reads that must not be stale",
            HelpName = "ID",
        };
        var command = CommandBuilder.New("close",
            "Makes a primary read-only. It then refuses writes, renews no lease and expires no key.",
            "kvctl standby close && kvctl standby reopen");
        command.Add(successor);
        return builder.Runs(command, (parsed, context, token) => context.WithClientAsync(
            client => parsed.GetValue(successor) switch
            {
                null => new KvStandby(client).CloseAsync(token),
                [_, ..] id when id.All(char.IsAsciiHexDigit) => new KvStandby(client).CloseReplacedAsync(id, token),
                _ => throw new CommandException(ExitCode.Usage, "--successor must be a cluster id in hexadecimal"),
            }, token));
    }

    private static Command Reopen(CommandBuilder builder)
    {
        var yes = Yes();
        var command = CommandBuilder.New("reopen",
            "Opens a read-only cluster for writes again, or one whose restore is abandoned.",
            "kvctl standby close && kvctl standby reopen");
        command.Add(yes);
        return builder.Runs(command, (parsed, context, token) => context.WithClientAsync(async client =>
        {
            var role = await client.Cluster.Standby.GetRoleAsync(token);
            if (role.IsRestoring && !parsed.GetValue(yes))
                await ConfirmAsync(context, "this abandons the unfinished restore, so the cluster may lack keys, "
                    + "indexes, quotas and users (kvctl restore --users only). An etcd keyspace that was being loaded "
                    + "also needs kvctl etcd migrate --abandon", token);

            var successor = role.SuccessorClusterId;
            if (successor.Length > 0 && !parsed.GetValue(yes))
                await ConfirmAsync(context, $"this cluster was closed for its successor {successor}. If that one was "
                    + "promoted, both clusters will accept writes; kvctl standby abort checks it", token);
            await new KvStandby(client).ReopenAsync(token);
        }, token));
    }

    /// <summary>Adds the location, the key file and further options, and opens the standby and the backup.</summary>
    private static Command WithBackup(CommandBuilder builder, Command command, Option[] options,
        Func<ParseResult, CommandContext, KvClient, KvStandby, KvBackupStore?, CancellationToken, Task<ExitCode>> run,
        ArgumentArity? arity = null)
    {
        var location = new Argument<string?>("DIR")
        {
            Description = BackupCommand.LocationHelp, Arity = arity ?? ArgumentArity.ExactlyOne,
        };
        var keyFile = BackupCommand.KeyFile();
        command.Add(location);
        foreach (var option in options.Append(keyFile)) command.Add(option);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            context.Console.ReportsProgress = true;
            using var reporter = new BackupReporter(context.Console);
            using var backup = parsed.GetValue(location) is { } path
                ? BackupCommand.Open(path, parsed.GetValue(keyFile), context, reporter) : null;
            await using var client = await context.ConnectAsync(token);
            return await run(parsed, context, client, new KvStandby(client, reporter), backup, token);
        });
    }

    private static async Task ConfirmAsync(CommandContext context, string risk, CancellationToken cancellationToken)
    {
        context.Console.Error.WriteLine($"kvctl: {risk}");
        if (!await context.Console.ConfirmsAsync("Continue?", cancellationToken))
            throw new CommandException(ExitCode.Usage,
                "nothing has changed; pass --yes to continue without confirmation");
    }

    private static ExitCode PrintPoint(CommandContext context, DateTimeOffset point)
    {
        var text = BackupCommand.Format(point);
        context.Print(new CommandOutput
        {
            Columns = ["recovery_point"], Rows = [[text]], IsList = false, Text = Encoding.UTF8.GetBytes(text + "\n"),
        });
        return ExitCode.Ok;
    }

    private static Option<bool> Yes() => new("--yes") { Description = "Do not ask for confirmation" };

    private static Option<string?> Primary(bool isRequired) => new("--primary")
    {
        Description = "The node addresses of the primary, which must accept the same credentials", HelpName = "URLS",
        Required = isRequired,
    };

    private static Option<string> Wait() => new("--wait")
    {
        Description = "How long to wait for the primary's newest writes to arrive", HelpName = "TIME",
        DefaultValueFactory = _ => "1m",
    };
}
