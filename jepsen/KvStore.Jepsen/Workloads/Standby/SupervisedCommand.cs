using System.Diagnostics;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Workloads.Standby;

/// <summary>Keeps a command of kvctl running. It starts the command again after a kill or an outage.</summary>
internal sealed class SupervisedCommand : IAsyncDisposable
{
    private const int UnavailableExitCode = 5, DeadlineExitCode = 6;

    private static readonly TimeSpan RestartPause = TimeSpan.FromMilliseconds(250);

    private readonly ProcessGuard _guard = new();
    private readonly string _log;
    private TaskCompletionSource _kill = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isStopped;

    /// <param name="log">The file that receives the command's output.</param>
    /// <param name="arguments">Returns the arguments for each start.</param>
    public SupervisedCommand(string log, Func<IEnumerable<string>> arguments)
    {
        _log = log;
        Running = Task.Run(() => SuperviseAsync(arguments));
    }

    /// <summary>Completes when the command is stopped, and fails if it exits for a reason that is no fault.</summary>
    public Task Running { get; }

    /// <summary>Sends SIGKILL to the current process.</summary>
    public void Kill() =>
        Interlocked.Exchange(ref _kill, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    /// <summary>Kills the process without a restart.</summary>
    public Task StopAsync()
    {
        _isStopped = true;
        Kill();
        return Running;
    }

    public async ValueTask DisposeAsync()
    {
        // The backup and the follower exit after a promotion. An earlier exit has already made the run fail.
        await StopAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _guard.Dispose();
    }

    private async Task SuperviseAsync(Func<IEnumerable<string>> arguments)
    {
        while (Volatile.Read(ref _kill).Task is var killed && !_isStopped)
        {
            using var process = Start(arguments());
            _guard.Watch(process.Id);
            var exited = process.WaitForExitAsync();
            if (await Task.WhenAny(exited, killed) == killed) process.Kill();
            else if (process.ExitCode is not (UnavailableExitCode or DeadlineExitCode))
                throw new InvalidOperationException($"kvctl exited with code {process.ExitCode}: "
                    + (await File.ReadAllLinesAsync(_log)).LastOrDefault());
            await exited;
            _guard.Forget(process.Id);
            if (!_isStopped) await Task.Delay(RestartPause);
        }
    }

    private Process Start(IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo("/bin/sh",
            ["-c", "exec \"$@\" >>\"$0\" 2>&1", _log, KvctlProgram.Path, .. arguments]);
        return KvctlProgram.StartIsolated(start, Path.GetDirectoryName(_log));
    }
}
