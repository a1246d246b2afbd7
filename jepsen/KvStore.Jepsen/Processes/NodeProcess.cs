using System.Diagnostics;
using System.Runtime.InteropServices;

namespace KvStore.Jepsen.Processes;

/// <summary>Runs one node as a child process, with its output redirected to a log file.</summary>
internal sealed class NodeProcess(int id, string server, string configuration, string log, NodePorts ports,
    ProcessGuard guard)
{
    private const int WaitForProcess = 1;
    // WSTOPPED | WEXITED | WNOWAIT: wait until the child stops or exits, but leave its status for other waiters.
    private const int WaitStoppedOrExitedNoReap = 0x2 | 0x4 | 0x0100_0000;
    private const int ErrorInterrupted = 4;
    private const int SignalInfoBytes = 128;
    private static readonly int SignalContinue = OperatingSystem.IsLinux() ? 18 : 19;
    private static readonly int SignalStop = OperatingSystem.IsLinux() ? 19 : 17;
    private readonly Lock _logGate = new();
    private readonly List<Thread> _copying = [];
    private Process? _process;
    private readonly List<int> _unexplained = [];
    private bool _killed;

    public int Id => id;
    public NodePorts Ports => ports;
    /// <summary>The path of the server program to use for the next start.</summary>
    public string Server { get; set; } = server;
    public string ConfigurationFile => configuration;
    public string LogFile => log;
    /// <summary>The process id, which is valid only while the node is running.</summary>
    public int ProcessId => _process!.Id;
    public bool IsRunning => _process is { HasExited: false };
    /// <summary>The greatest resident memory of the current process, or 0 if the node is not running.</summary>
    public long PeakResidentBytes
    {
        get
        {
            _process?.Refresh();
            return IsRunning ? _process!.PeakWorkingSet64 : 0;
        }
    }

    /// <summary>The CPU time of the current process, or 0 if the node is not running.</summary>
    public TimeSpan CpuTime
    {
        get
        {
            _process?.Refresh();
            return IsRunning ? _process!.TotalProcessorTime : TimeSpan.Zero;
        }
    }

    public bool IsPaused { get; private set; }
    public int? ExitCode => _process is { HasExited: true } ended ? ended.ExitCode : null;

    /// <summary>
    /// The exit codes of all unexpected exits, including the latest. An exit is unexpected if the node was not killed
    /// and no fault explains it.
    /// </summary>
    public IReadOnlyList<int> UnexpectedExitCodes =>
        EndedByItself ? [.. _unexplained, _process!.ExitCode] : _unexplained;

    /// <summary>Whether the node is down although it was not killed and no fault explains its exit.</summary>
    public bool EndedByItself => !_killed && _process is { HasExited: true };

    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();

    /// <summary>The command prefix that runs the node in its network namespace, or empty to run it directly.</summary>
    public IReadOnlyList<string> Machine { get; init; } = [];

    /// <summary>Returns a second process with the same program and network namespace, but different files.</summary>
    public NodeProcess WithFiles(string otherConfiguration, string otherLog) =>
        new(id, Server, otherConfiguration, otherLog, ports, guard) { Environment = Environment, Machine = Machine };

    public void Start()
    {
        if (IsRunning) throw new InvalidOperationException($"node {id} is already running");
        if (EndedByItself) _unexplained.Add(_process!.ExitCode);
        string[] command =
            [.. Machine, .. Server.EndsWith(".dll", StringComparison.Ordinal) ? ["dotnet"] : Array.Empty<string>(),
                Server, "--config", configuration];
        var start = OperatingSystem.IsWindows() ? WithPipes(command) : InShell(command);
        // Remove this program's own KVSTORE_ variables, which a node would interpret as settings.
        foreach (var name in start.Environment.Keys.Where(
            k => k.StartsWith("KVSTORE_", StringComparison.OrdinalIgnoreCase)).ToList())
            start.Environment.Remove(name);
        foreach (var (name, value) in Environment) start.Environment[name] = value;
        _killed = false;
        IsPaused = false;
        _process = Process.Start(start) ?? throw new InvalidOperationException($"node {id} could not be started");
        guard.Watch(ProcessId);
        if (!start.RedirectStandardOutput) return;
        CopyToLog(_process.StandardOutput);
        CopyToLog(_process.StandardError);
    }

    /// <summary>Sends SIGKILL, and waits until the process has exited and its log is complete.</summary>
    public void Kill()
    {
        if (_process is { HasExited: false } process)
        {
            _killed = true;
            process.Kill();
            process.WaitForExit();
            guard.Forget(process.Id);
            IsPaused = false;
        }
        foreach (var copying in _copying) copying.Join();
        _copying.Clear();
    }

    /// <summary>Sends SIGSTOP.</summary>
    public void Pause()
    {
        if (!IsRunning) return;
        Signal(SignalStop);
        IsPaused = true;
    }

    /// <summary>
    /// Sends SIGSTOP and waits until every thread has stopped. The signal takes effect only when the kernel schedules
    /// one of the threads, which can take milliseconds on a busy machine. Until then, the node keeps acknowledging
    /// writes. A sync that is in progress completes first.
    /// </summary>
    public Task HaltAsync()
    {
        Pause();
        // Retry only on EINTR. Any other error means that the child has already exited.
        return Task.Run(() =>
        {
            while (IsPaused
                && Wait(WaitForProcess, ProcessId, new byte[SignalInfoBytes], WaitStoppedOrExitedNoReap) != 0
                && Marshal.GetLastPInvokeError() == ErrorInterrupted)
            {
            }
        });
    }

    /// <summary>Sends SIGCONT.</summary>
    public void Resume()
    {
        if (!IsPaused) return;
        Signal(SignalContinue);
        IsPaused = false;
    }

    /// <summary>Marks the node's next exit as the expected result of a fault.</summary>
    public void ExpectEnd() => _killed = true;

    /// <returns>Whether the process exited within the given time.</returns>
    public async Task<bool> HasEndedAsync(TimeSpan within, CancellationToken cancellationToken)
    {
        if (_process is not { } process) return true;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(within);
        try
        {
            await process.WaitForExitAsync(limit.Token);
        }
        catch (OperationCanceledException)
        {
            return process.HasExited;
        }

        guard.Forget(process.Id);
        return true;
    }

    /// <summary>Returns the last non-empty line of the node's log.</summary>
    public string LastLine() => ReadLog().LastOrDefault(l => l.Trim().Length > 0) ?? "(empty log)";

    public string LogTail() => string.Join('\n', ReadLog().TakeLast(20));

    /// <summary>
    /// The shell redirects the output to the log file, so no pipe has to be read, and exec keeps the process id. setsid
    /// gives the node its own session, so it does not receive the terminal's Ctrl-C.
    /// </summary>
    private ProcessStartInfo InShell(string[] command) => new("/bin/sh", ["-c",
        """if command -v setsid >/dev/null 2>&1; then s=setsid; fi; exec $s "$@" >>"$0" 2>&1 </dev/null""",
        log, .. command]);

    private static ProcessStartInfo WithPipes(string[] command) => new(command[0], command[1..])
    {
        RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true,
        CreateNoWindow = true,
    };

    /// <summary>On Windows, an asynchronous read would block a thread of the pool, and stall the clients.</summary>
    private void CopyToLog(StreamReader pipe)
    {
        var copying = new Thread(() =>
        {
            while (pipe.ReadLine() is { } line)
                lock (_logGate) File.AppendAllText(log, line + "\n");
        }) { IsBackground = true };
        copying.Start();
        _copying.Add(copying);
    }

    private string[] ReadLog()
    {
        lock (_logGate) return File.Exists(log) ? File.ReadAllLines(log) : ["(no log)"];
    }

    private void Signal(int signal)
    {
        if (Kill(ProcessId, signal) != 0 && IsRunning)
            throw new InvalidOperationException(
                $"node {id} could not be signalled: error {Marshal.GetLastPInvokeError()}");
    }

    [DllImport("libc", EntryPoint = "kill", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Kill(int processId, int signal);

    [DllImport("libc", EntryPoint = "waitid", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Wait(int kind, int processId, byte[] signal, int options);
}
