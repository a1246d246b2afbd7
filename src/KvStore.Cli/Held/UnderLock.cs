using System.Globalization;
using KvStore.Client;

namespace KvStore.Cli.Held;

/// <summary>What `lock` and `elect` do once they have the lock, and what they say when it was lost.</summary>
internal static class UnderLock
{
    /// <summary>Runs a command that is told the lock and its token.</summary>
    public static async Task<ExitCode> RunAsync(IReadOnlyList<string> command, string what, KvFence fence,
        Tenure tenure, CliConsole console, CancellationToken interrupted)
    {
        (string, string)[] variables = [("KVCTL_LOCK", fence.Lock),
            ("KVCTL_FENCING_TOKEN", fence.Token.ToString(CultureInfo.InvariantCulture))];
        var outcome =
            await new HeldCommand(command, variables, tenure, console).RunAsync(interrupted).ConfigureAwait(false);
        return outcome.End == HeldEnd.Lost ? Lost(what, ExitCode.LockLost, console) : (ExitCode)outcome.ExitCode;
    }

    /// <summary>Until it is interrupted, or nobody reads its output any more, which is how that ends.</summary>
    public static async Task<ExitCode> HoldAsync(string what, CancellationToken lost, CliConsole console,
        CancellationToken interrupted)
    {
        using var reader = console.WatchReader(interrupted);
        using var mayHold = CancellationTokenSource.CreateLinkedTokenSource(lost, reader.Token);
        await Task.Delay(Timeout.Infinite, mayHold.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return lost.IsCancellationRequested ? Lost(what, ExitCode.Unavailable, console) : ExitCode.Ok;
    }

    private static ExitCode Lost(string what, ExitCode code, CliConsole console)
    {
        console.Error.WriteLine($"kvctl: {what} was lost: it could not be renewed, and another client may hold it now");
        return code;
    }
}
