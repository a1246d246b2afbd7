using System.CommandLine;
using System.Text;
using KvStore.Cli.LockedCommands;
using KvStore.Cli.Output;
using KvStore.Cli.Platform;
using KvStore.Client.Elections;
using KvStore.Client.Locks;

namespace KvStore.Cli.Commands;

internal static class ElectCommand
{
    internal sealed record Options(string Name, string Value, IReadOnlyList<string> Command, KvLockOptions Lock);

    public static Command Build(CommandBuilder builder)
    {
        var name = Name();
        var value = new BytesArgument<string>("VALUE")
        {
            Description = "The value that observers see while this candidate leads, such as its address",
        };
        var command =
            CommandBuilder.New("elect",
                "Campaigns in a leader election, prints the fencing token when elected, and leads until interrupted. "
                + "With a command, it leads while the command runs, like kvctl lock.",
                "kvctl elect scheduler 10.0.0.7:8080");
        command.Add(name);
        command.Add(value);
        var held = CommandBuilder.HeldCommand("this candidate leads");
        command.Add(held);
        var claim = LockAcquireOptions.On(command);
        command.Add(Leader(builder));
        command.Add(Observe(builder));
        return builder.Runs(command,
            (parsed, context, token) =>
                RunAsync(
                    new Options(parsed.GetValue(name)!, parsed.GetValue(value)!, parsed.GetValue(held) ?? [],
                        claim.Read(parsed)), context, token));
    }

    private static Command Leader(CommandBuilder builder)
    {
        var name = Name();
        var command =
            CommandBuilder.New("leader",
                "Prints the value of the current leader. Exits with code 3 if there is no leader.",
                "kvctl elect leader scheduler");
        command.Add(name);
        return builder.Runs(command, (parsed, context, token) => LeaderAsync(parsed.GetValue(name)!, context, token));
    }

    private static Command Observe(CommandBuilder builder)
    {
        var name = Name();
        var command =
            CommandBuilder.New("observe",
                "Prints the leader's value now and after each change, until interrupted. An empty line means that "
                + "there is no leader.", "kvctl elect observe scheduler");
        command.Add(name);
        return builder.RunsUntilInterrupted(command,
            (parsed, context, token) => ObserveAsync(parsed.GetValue(name)!, context, token));
    }

    private static Argument<string> Name() => new("NAME") { Description = "The name of the election" };

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken interrupted)
    {
        using var signals = new TerminationSignals(interrupted);
        var cancellationToken = signals.Token;
        var what = $"the leadership of '{options.Name}'";
        using var limit = new WaitLimit(options.Lock.Wait, what, Ambient.Time);
        await using var client =
            await limit.RunAsync(token => context.ConnectAsync(token), cancellationToken);
        var leadership =
            await limit.RunAsync(
                token => client.Elections.CampaignAsync(options.Name, ByteText.Bytes(options.Value), options.Lock,
                    token), cancellationToken);
        try
        {
            context.Console.ReportsProgress = true;
            if (options.Command.Count > 0)
                return await LockHolderActions.RunAsync(options.Command, what, leadership.Fence,
                    LeaseValidity.Of(leadership, options.Lock.TimeToLive), context.Console, cancellationToken);
            context.Print(CommandOutput.One(("election", leadership.Name), ("token", leadership.FencingToken)));
            return await LockHolderActions.HoldAsync(what, leadership.Lost, context.Console, cancellationToken);
        }
        finally
        {
            // The exit code reports a loss.
            await leadership.AbandonAsync();
        }
    }

    internal static async Task<ExitCode> LeaderAsync(string name, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        if (await client.Elections.LeaderAsync(name, cancellationToken) is not { } leader)
        {
            context.Console.Error.WriteLine($"kvctl: election '{name}' has no leader");
            return ExitCode.NotFound;
        }
        context.Print(Show(leader, new TerminalText(context.Console)));
        return ExitCode.Ok;
    }

    internal static async Task<ExitCode> ObserveAsync(string name, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        context.Console.ReportsProgress = true;
        try
        {
            await foreach (var leader in client.Elections.ObserveAsync(name, cancellationToken))
                context.Print(Show(leader, new TerminalText(context.Console)));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // An interrupt is the normal way to end this command.
        }
        return ExitCode.Ok;
    }

    private static CommandOutput Show(KvLeader? leader, TerminalText shown)
    {
        var fields =
            CommandOutput.One(("value", leader?.Value.Memory), ("token", leader?.FencingToken),
                ("lease", leader?.Lease.ToString()));
        return new CommandOutput
        {
            Columns = fields.Columns, Rows = fields.Rows, IsList = false,
            Text = Encoding.UTF8.GetBytes(shown.Field(Printers.Show(leader?.Value.Memory)) + "\n"),
        };
    }
}
