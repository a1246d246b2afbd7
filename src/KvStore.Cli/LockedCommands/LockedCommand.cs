using System.ComponentModel;
using System.Runtime.InteropServices;
using KvStore.Cli.Platform;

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
    /// <summary>The error code for a missing file, which is the same on all systems.</summary>
    private const int NoSuchFile = 2;

    public async Task<LockedCommandOutcome> RunAsync(CancellationToken interrupted)
    {
        using var processes = ICommandProcesses.Create(console.Error);
        // After a pause of kvctl, the lock may be lost or about to be lost. The overdue renewal decides which.
        // Starting the watchdog takes time, so this check is the last step before the command starts.
        while (validity.SafeFor() is var left && left <= validity.Notice)
        {
            if (left == TimeSpan.Zero) return new(CannotRun, CommandEndReason.Lost);
            await Task.Delay(LookEvery, validity.Time, interrupted);
        }
        Task<int> exited;
        try
        {
            exited = processes.Start(command, variables, () => validity.SafeFor() > validity.Last);
        }
        catch (Win32Exception e)
        {
            console.Error.WriteLine($"kvctl: {command[0]}: {Marshal.GetPInvokeErrorMessage(e.NativeErrorCode)}");
            return new(e.NativeErrorCode == NoSuchFile ? NotFound : CannotRun, CommandEndReason.ByItself);
        }
        var end = await WaitAsync(exited, interrupted);
        await TerminateAsync(processes, end);
        if (validity.Lost.IsCancellationRequested) end = CommandEndReason.Lost;
        return new LockedCommandOutcome(await exited, end);
    }

    private async Task<CommandEndReason> WaitAsync(Task exited, CancellationToken interrupted)
    {
        using var over = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        var running = validity.WaitUntilRemainingAsync(validity.Notice, over.Token);
        await Task.WhenAny(exited, running);
        if (exited.IsCompleted)
        {
            await over.CancelAsync();
            return CommandEndReason.ByItself;
        }
        return interrupted.IsCancellationRequested ? CommandEndReason.Interrupted : CommandEndReason.Lost;
    }

    /// <summary>Terminates all remaining processes of the command.</summary>
    private async Task TerminateAsync(ICommandProcesses processes, CommandEndReason end)
    {
        // Windows cannot ask a process to exit, but Ctrl-C reaches all processes of the console.
        if (processes.AskToExit() || end == CommandEndReason.Interrupted)
        {
            var told = validity.Time.GetTimestamp();
            while (validity.Time.GetElapsedTime(told) < TerminationTime && validity.SafeFor() > validity.Last
                && processes.IsAnyAlive())
                await Task.Delay(LookEvery, validity.Time, CancellationToken.None);
        }
        while (processes.Kill()) await Task.Delay(LookEvery, validity.Time, CancellationToken.None);
    }
}
