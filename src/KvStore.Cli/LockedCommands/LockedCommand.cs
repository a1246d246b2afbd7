using System.Runtime.InteropServices;

namespace KvStore.Cli.LockedCommands;

/// <summary>The reason why a command that ran under a lock ended.</summary>
internal enum CommandEndReason
{
    ByItself,
    Interrupted,
    /// <summary>The lock or leadership could not be renewed in time.</summary>
    Lost,
}

/// <param name="ExitCode">The command's exit code, or 128 plus the signal number if a signal terminated it.</param>
/// <param name="End">The reason why the command ended.</param>
internal sealed record LockedCommandOutcome(int ExitCode, CommandEndReason End);

/// <summary>
/// Runs a command while a lock or leadership is held, and ensures that none of its processes outlives the lock. When
/// the command exits, kvctl is interrupted or the lock is about to be lost, all remaining descendants receive SIGTERM,
/// and SIGKILL after a grace period, while the lock is still held. The run completes only after they have exited.
/// </summary>
internal sealed class LockedCommand(
    IReadOnlyList<string> command, IEnumerable<(string Name, string Value)> variables, LeaseValidity validity,
    CliConsole console)
{
    private static readonly TimeSpan TerminationTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LookEvery = TimeSpan.FromMilliseconds(20);
    /// <summary>The exit codes that shells use for a command that cannot be executed or is not found.</summary>
    private const int CannotRun = 126, NotFound = 127;

    private int _group;

    public async Task<LockedCommandOutcome> RunAsync(CancellationToken interrupted)
    {
        using var watchdog = new CrashWatchdog(console.Error);
        var descendants = new Descendants();
        using var terminal = Terminal.ToHandOver();
        // The command needs its own process group to receive the terminal, or to be identifiable without /proc.
        // Otherwise it stays in kvctl's group, so that signals to that group reach it.
        var group = terminal is not null || !OperatingSystem.IsLinux() ? ProcessGroup.Own : ProcessGroup.Shared;
        var child = ChildProcess.Start(
            command, variables.Append((watchdog.Variable, "1")), group, terminal,
            (process, signal) => terminal?.Stopped(process.Id, signal, () => validity.SafeFor() > validity.Last),
            out var error);
        if (child is null)
        {
            watchdog.Dismiss();
            console.Error.WriteLine($"kvctl: {command[0]}: {Marshal.GetPInvokeErrorMessage(error)}");
            return new LockedCommandOutcome(error == LibcProcess.ErrorNoEntry
                ? NotFound : CannotRun, CommandEndReason.ByItself);
        }
        watchdog.Watch(child.Id, group);
        if (group == ProcessGroup.Own) _group = child.Id;
        var end = await WaitAsync(child, interrupted);
        if (!await TerminateAsync(descendants, end)) end = CommandEndReason.Lost;
        watchdog.Dismiss();
        var code = await child.Ended;
        terminal?.TakeBack(child.Id);
        return new LockedCommandOutcome(code, end);
    }

    private async Task<CommandEndReason> WaitAsync(ChildProcess child, CancellationToken interrupted)
    {
        using var over = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        var running = validity.WaitUntilRemainingAsync(validity.Notice, over.Token);
        await Task.WhenAny(child.Ended, running);
        if (child.Ended.IsCompleted)
        {
            await over.CancelAsync();
            return CommandEndReason.ByItself;
        }
        return interrupted.IsCancellationRequested ? CommandEndReason.Interrupted : CommandEndReason.Lost;
    }

    /// <summary>Terminates all remaining processes of the command.</summary>
    /// <returns>False if the lock or leadership was lost during the termination.</returns>
    private async Task<bool> TerminateAsync(Descendants descendants, CommandEndReason end)
    {
        if (descendants.Signal(Signals.Terminate, _group))
        {
            // A stopped process handles SIGTERM only after it is resumed.
            descendants.Signal(Signals.Continue, _group);
            var told = validity.Time.GetTimestamp();
            while (validity.Time.GetElapsedTime(told) < TerminationTime && validity.SafeFor() > validity.Last
                && descendants.Signal(0, _group))
                await Task.Delay(LookEvery, validity.Time, CancellationToken.None);
            while (descendants.Signal(Signals.Kill, _group))
                await Task.Delay(LookEvery, validity.Time, CancellationToken.None);
        }
        foreach (var process in descendants.OutOfReach)
            console.Error.WriteLine($"kvctl: process {process} runs as another user and could not be terminated");
        return end == CommandEndReason.Lost || !validity.Lost.IsCancellationRequested;
    }
}
