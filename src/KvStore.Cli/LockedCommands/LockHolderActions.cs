using System.Globalization;
using KvStore.Client;

namespace KvStore.Cli.LockedCommands;

/// <summary>The behaviour of `lock` and `elect` while they hold the lock, including the report of its loss.</summary>
internal static class LockHolderActions
{
    /// <summary>Runs a command with the lock name and the fencing token in its environment.</summary>
    public static async Task<ExitCode> RunAsync(IReadOnlyList<string> command, string what, KvFence fence,
        LeaseValidity validity, CliConsole console, CancellationToken interrupted)
    {
        (string, string)[] variables = [("KVCTL_LOCK", fence.Lock),
            ("KVCTL_FENCING_TOKEN", fence.Token.ToString(CultureInfo.InvariantCulture))];
        var outcome =
            await new LockedCommand(command, variables, validity, console).RunAsync(interrupted);
        return outcome.End == CommandEndReason.Lost
            ? Lost(what, ExitCode.LockLost, console) : (ExitCode)outcome.ExitCode;
    }

    /// <summary>Holds the lock until it is lost. An interrupt or a closed output ends the wait successfully.</summary>
    public static async Task<ExitCode> HoldAsync(string what, CancellationToken lost, CliConsole console,
        CancellationToken interrupted)
    {
        using var reader = console.WatchReader(interrupted);
        using var mayHold = CancellationTokenSource.CreateLinkedTokenSource(lost, reader.Token);
        await Ambient.Delay(Timeout.InfiniteTimeSpan, mayHold.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return lost.IsCancellationRequested ? Lost(what, ExitCode.Unavailable, console) : ExitCode.Ok;
    }

    private static ExitCode Lost(string what, ExitCode code, CliConsole console)
    {
        console.Error.WriteLine($"kvctl: {what} was lost: it could not be renewed, and another client may hold it now");
        return code;
    }
}
