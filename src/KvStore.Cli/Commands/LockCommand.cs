using System.CommandLine;
using KvStore.Cli.LockedCommands;
using KvStore.Cli.Output;
using KvStore.Cli.Platform;
using KvStore.Client.Locks;

namespace KvStore.Cli.Commands;

internal static class LockCommand
{
    internal sealed record Options(string Name, IReadOnlyList<string> Command, KvLockOptions Lock);

    public static Command Build(CommandBuilder builder)
    {
        var name = new Argument<string>("NAME") { Description = "The name of the lock" };
        var held = CommandBuilder.HeldCommand("the lock is held");
        var command =
            CommandBuilder.New("lock",
                "Holds a distributed lock while a command runs, or until interrupted if no command is given. Returns "
                + "the command's exit code, or 9 if the lock was lost. All processes that the command started are "
                + "terminated before the lock is released.",
            "kvctl lock backup -- sh -c 'kvctl put backup/last \"$(date)\" --fence backup:$KVCTL_FENCING_TOKEN'");
        command.Add(name);
        command.Add(held);
        var claim = LockAcquireOptions.On(command);
        command.Add(Describe(builder));
        return builder.Runs(command,
            (parsed, context, token) =>
                RunAsync(new Options(parsed.GetValue(name)!, parsed.GetValue(held) ?? [], claim.Read(parsed)), context,
                    token));
    }

    private static Command Describe(CommandBuilder builder)
    {
        var name = new Argument<string>("NAME") { Description = "The name of the lock" };
        var command =
            CommandBuilder.New("describe",
                "Shows a lock's holder, its fencing token, the number of waiters, and the groups that the next holder "
                + "must wait for.",
                "kvctl lock describe backup");
        command.Add(name);
        return builder.Runs(command, (parsed, context, token) => DescribeAsync(parsed.GetValue(name)!, context, token));
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken interrupted)
    {
        using var signals = new TerminationSignals(interrupted);
        var cancellationToken = signals.Token;
        var what = $"lock '{options.Name}'";
        using var limit = new WaitLimit(options.Lock.Wait, what, Ambient.Time);
        await using var client =
            await limit.RunAsync(token => context.ConnectAsync(token), cancellationToken);
        var held =
            await limit.RunAsync(token => client.Locks.AcquireAsync(options.Name, options.Lock, token),
                cancellationToken);
        try
        {
            context.Console.ReportsProgress = true;
            if (options.Command.Count > 0)
                return await LockHolderActions.RunAsync(options.Command, what, held.Fence,
                    LeaseValidity.Of(held, options.Lock.TimeToLive), context.Console, cancellationToken);
            context.Print(CommandOutput.One(("lock", held.Name), ("token", held.FencingToken)));
            return await LockHolderActions.HoldAsync(what, held.Lost, context.Console, cancellationToken);
        }
        finally
        {
            // The exit code reports a loss.
            await held.AbandonAsync();
        }
    }

    internal static async Task<ExitCode> DescribeAsync(string name, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var description =
            await client.Locks.DescribeAsync(name, cancellationToken: cancellationToken);
        context.Print(CommandOutput.One(
            ("lock", name),
            ("holder", description.Holder?.Lease.ToString()),
            ("value", description.Holder?.Value.Memory),
            ("token", description.FencingToken),
            ("waiting", description.WaitingCount),
            ("group", description.Group),
            ("registered_groups", string.Join(',', description.RegisteredGroups)),
            ("pending_groups", string.Join(',', description.PendingGroups))));
        foreach (var group in description.PendingGroups) await context.Console.Error.WriteLineAsync(WayOut(group));
        return ExitCode.Ok;
    }

    private static string WayOut(ulong group) =>
        $"The next holder waits until group {group} has removed the previous fencing token. If this lasts, the group "
        + "has no quorum: start the nodes that `kvctl group list` shows for it, or run `kvctl cluster recover` if they "
        + "are lost for good.";
}
