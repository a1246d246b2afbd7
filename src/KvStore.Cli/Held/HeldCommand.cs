using System.Runtime.InteropServices;

namespace KvStore.Cli.Held;

/// <summary>Why a command under a lock came to its end.</summary>
internal enum HeldEnd
{
    ByItself,
    Interrupted,
    /// <summary>What is held could not be renewed in time.</summary>
    Lost,
}

/// <param name="ExitCode">Its exit code; 128 + the signal for one that a signal ended.</param>
/// <param name="End">Why it ended.</param>
internal sealed record HeldOutcome(int ExitCode, HeldEnd End);

/// <summary>
/// A command that runs while something is held. Nothing below it outlives that, whether it ends by itself, kvctl is
/// interrupted, or the lock is lost: all that it started gets SIGTERM, and after a time SIGKILL, while the lock is
/// still held. Only then the command is over.
/// </summary>
internal sealed class HeldCommand(
    IReadOnlyList<string> command, IEnumerable<(string Name, string Value)> variables, Tenure tenure,
    CliConsole console)
{
    private static readonly TimeSpan TerminationTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LookEvery = TimeSpan.FromMilliseconds(20);
    /// <summary>As shells have it.</summary>
    private const int CannotRun = 126, NotFound = 127;

    private int _group;

    public async Task<HeldOutcome> RunAsync(CancellationToken interrupted)
    {
        using var watchdog = new CrashWatchdog(console.Error);
        var descendants = new Descendants();
        using var terminal = Terminal.ToHandOver();
        // Without /proc a process group is all that tells what belongs to the command. Else it stays where whoever
        // signals kvctl's group finds it.
        var group = terminal is not null || !OperatingSystem.IsLinux() ? ProcessGroup.Own : ProcessGroup.Shared;
        var child = ChildProcess.Start(
            command, variables.Append((watchdog.Variable, "1")), group, terminal,
            (process, signal) => terminal?.Stopped(process.Id, signal, () => tenure.SafeFor() > tenure.Last),
            out var error);
        if (child is null)
        {
            watchdog.Dismiss();
            console.Error.WriteLine($"kvctl: {command[0]}: {Marshal.GetPInvokeErrorMessage(error)}");
            return new HeldOutcome(error == ProcessCalls.ErrorNoEntry ? NotFound : CannotRun, HeldEnd.ByItself);
        }
        watchdog.Watch(child.Id, group);
        if (group == ProcessGroup.Own) _group = child.Id;
        var end = await WaitAsync(child, interrupted).ConfigureAwait(false);
        if (!await TerminateAsync(descendants, end).ConfigureAwait(false)) end = HeldEnd.Lost;
        watchdog.Dismiss();
        var code = await child.Ended.ConfigureAwait(false);
        terminal?.TakeBack(child.Id);
        return new HeldOutcome(code, end);
    }

    private async Task<HeldEnd> WaitAsync(ChildProcess child, CancellationToken interrupted)
    {
        using var over = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        var running = tenure.WhenLeftAsync(tenure.Notice, over.Token);
        await Task.WhenAny(child.Ended, running).ConfigureAwait(false);
        if (child.Ended.IsCompleted)
        {
            await over.CancelAsync().ConfigureAwait(false);
            return HeldEnd.ByItself;
        }
        return interrupted.IsCancellationRequested ? HeldEnd.Interrupted : HeldEnd.Lost;
    }

    /// <summary>Ends all that is left of the command.</summary>
    /// <returns>False when what is held was nearly lost meanwhile.</returns>
    private async Task<bool> TerminateAsync(Descendants descendants, HeldEnd end)
    {
        if (descendants.Signal(Signals.Terminate, _group))
        {
            // A stopped process takes the signal when it goes on.
            descendants.Signal(Signals.Continue, _group);
            var told = tenure.Time.GetTimestamp();
            while (tenure.Time.GetElapsedTime(told) < TerminationTime && tenure.SafeFor() > tenure.Last
                && descendants.Signal(0, _group))
                await Task.Delay(LookEvery, tenure.Time, CancellationToken.None).ConfigureAwait(false);
            while (descendants.Signal(Signals.Kill, _group))
                await Task.Delay(LookEvery, tenure.Time, CancellationToken.None).ConfigureAwait(false);
        }
        foreach (var process in descendants.OutOfReach)
            console.Error.WriteLine($"kvctl: process {process} runs as another user and could not be terminated");
        return end == HeldEnd.Lost || !tenure.Lost.IsCancellationRequested;
    }
}
