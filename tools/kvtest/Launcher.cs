using System.Diagnostics;
using System.Runtime.InteropServices;

namespace KvStore.TestRunner;

/// <summary>Runs commands with a time limit and a priority, and owns the temporary directory of the run.</summary>
internal sealed class Launcher : IDisposable
{
    // The .NET runtime ignores SIGPIPE and raises the limit of open files, and the commands must inherit neither.
    // The output goes to a file, because a compiler server that outlives its command would keep a pipe open.
    // With --foreground, the command stays in the terminal's process group, and so receives Ctrl-C.
    private const string Wrapper = """
        exec </dev/null >"$1" 2>&1
        [ -z "$KV_OPEN_FILES" ] || ulimit -Sn "$KV_OPEN_FILES"
        exec env --default-signal=PIPE,INT,QUIT nice -n "$2" timeout --verbose --foreground --kill-after 30 "$3" "${@:4}"
        """;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvtest");
    private readonly TaskCompletionSource _terminated = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly PosixSignalRegistration[] _signals;
    private volatile bool _interrupted;

    public Launcher()
    {
        // The scripts share their packages in this folder. It also tells them that the solution is built.
        var shared = _directory.CreateSubdirectory("shared").FullName;
        Environment.SetEnvironmentVariable("KV_RUN_DIRECTORY", shared);
        _signals =
        [
            PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt),
            PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt),
        ];
    }

    public CpuAccounts Cpu { get; } = new();

    public HostSpeed Speed { get; } = new();

    public string RunDirectory => _directory.FullName;

    /// <exception cref="OperationCanceledException">The run was interrupted. The command is not running.</exception>
    public async Task<Outcome> RunAsync(string name, int niceness, TimeSpan limit, string[] command)
    {
        if (_interrupted) throw new OperationCanceledException();
        var log = Path.Combine(_directory.FullName, $"{name}.log");
        var start = new ProcessStartInfo("bash",
            ["-c", Wrapper, name, log, $"{niceness}", $"{(int)limit.TotalSeconds}", .. command]);
        // This shows in /proc/PID/environ which part has started a process.
        start.Environment["KV_PART"] = name;
        var (clock, endSpeedSamples) = (Stopwatch.StartNew(), Speed.Begin(name));
        using var process = Process.Start(start)!;
        var exit = process.WaitForExitAsync();
        if (await Task.WhenAny(exit, _terminated.Task) != exit)
        {
            // Process.Kill sends SIGKILL, which would not let a script stop its nodes.
            using var kill = Process.Start("bash", ["-c", $"kill {process.Id}"]);
            await Task.WhenAll(exit, kill.WaitForExitAsync());
        }
        if (_interrupted) throw new OperationCanceledException();
        Cpu.AddExited(name);
        endSpeedSamples();
        return new(name, process.ExitCode, (int)clock.Elapsed.TotalSeconds, await File.ReadAllLinesAsync(log));
    }

    public void Dispose()
    {
        foreach (var signal in _signals) signal.Dispose();
        Cpu.Dispose();
        Speed.Dispose();
        _directory.Delete(recursive: true);
    }

    /// <summary>The first signal lets the running commands clean up. A second one exits at once.</summary>
    private void Interrupt(PosixSignalContext context)
    {
        context.Cancel = !_interrupted;
        _interrupted = true;
        if (context.Signal == PosixSignal.SIGTERM) _terminated.TrySetResult();
    }
}
