using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace KvStore.Cli.Local;

internal enum ProcessState
{
    Stopped,
    Running,
    Paused,
}

/// <summary>
/// Starts a node's process detached from the shell, and sends signals to it. It never signals an unrelated process that
/// has reused the node's process id.
/// </summary>
internal static class NodeProcess
{
    public const int SignalKill = 9;
    public const int SignalTerminate = 15;
    public const int SignalContinue = 18;
    public const int SignalStop = 19;
    /// <summary>The longest time to wait for an exec to complete.</summary>
    private static readonly TimeSpan LoadingMax = TimeSpan.FromSeconds(10);

    /// <summary>Starts a node in its own session, with its output appended to its log file.</summary>
    public static Process Start(string server, LocalNode node)
    {
        const string Script =
            """log=$1; shift; if command -v setsid >/dev/null 2>&1; then exec setsid "$@" >>"$log" 2>&1 </dev/null; else exec nohup "$@" >>"$log" 2>&1 </dev/null; fi""";
        // Recreate the directory, because the log is stored in the data directory, which the user may have deleted.
        PrivateFiles.CreateDirectory(Path.GetDirectoryName(node.LogFile)!);
        PrivateFiles.CreateIfMissing(node.LogFile);
        var start = new ProcessStartInfo("/bin/sh") { UseShellExecute = false };
        foreach (var argument in (string[])["-c", Script, "sh", node.LogFile, .. ServerBinary.CommandOf(server),
            "--config", node.ConfigFile])
            start.ArgumentList.Add(argument);
        start.Environment.Remove(ServerBinary.Variable);
        return Process.Start(start)
            ?? throw new CommandException(ExitCode.Error, "the node's process could not be started");
    }

    public static ProcessState StateOf(LocalNode node)
    {
        if (node.ProcessId == 0 || !IsOurs(node)) return ProcessState.Stopped;
        return StatusLetter(node.ProcessId) switch
        {
            'T' or 't' => ProcessState.Paused,
            'Z' or 'X' or null => ProcessState.Stopped,
            _ => ProcessState.Running,
        };
    }

    /// <returns>False if the node's process has already exited.</returns>
    public static bool Signal(LocalNode node, int signal)
    {
        if (StateOf(node) == ProcessState.Stopped) return false;
        if (Signals.Send(node.ProcessId, signal) != 0 && StateOf(node) != ProcessState.Stopped)
            throw new CommandException(ExitCode.Error,
                $"node {node.NodeId} (process {node.ProcessId}) could not be signalled: error "
                + $"{Marshal.GetLastPInvokeError()}");
        return true;
    }

    /// <summary>Waits until a signalled process has released its ports and files. Returns false on timeout.</summary>
    public static async Task<bool> HasEndedAsync(LocalNode node, TimeSpan within)
    {
        var started = Stopwatch.GetTimestamp();
        while (!IsGone(node.ProcessId))
        {
            if (Stopwatch.GetElapsedTime(started) > within) return false;
            await Task.Delay(20);
        }
        return true;
    }

    /// <summary>
    /// Returns whether the process has exited completely. An exiting process loses its command line first and then its
    /// threads, possibly starting with the main thread. Only the last thread closes the shared files and sockets.
    /// </summary>
    private static bool IsGone(int processId)
    {
        try
        {
            return StatusLetter(processId) switch
            {
                null or 'X' => true,
                'Z' => Directory.GetDirectories($"/proc/{processId}/task").Length <= 1,
                _ => false,
            };
        }
        catch (IOException)
        {
            return true;
        }
    }

    /// <summary>
    /// Returns whether the process's command line contains the node's configuration file. The command line is empty
    /// during an exec, of which a starting node performs three, so this method waits for the exec to finish.
    /// </summary>
    private static bool IsOurs(LocalNode node)
    {
        string? line = null;
        SpinWait.SpinUntil(
            () => (line = Read(node.ProcessId, "cmdline")) is not "" || !CanLoadAProgram(node.ProcessId), LoadingMax);
        return line is not null && line.Split('\0').Contains(node.ConfigFile);
    }

    private static bool CanLoadAProgram(int processId)
    {
        const int FlagsField = 6;
        const uint Ending = 0x4, KernelThread = 0x20_0000;
        return Status(processId) is { } fields
            && (uint.Parse(fields[FlagsField], CultureInfo.InvariantCulture) & (Ending | KernelThread)) == 0;
    }

    private static char? StatusLetter(int processId) => Status(processId)?[0][0];

    /// <summary>Returns the fields of /proc/PID/stat after the program name, which may contain any character.</summary>
    private static string[]? Status(int processId) =>
        Read(processId, "stat") is { } stat ? stat[(stat.LastIndexOf(')') + 2)..].Split(' ') : null;

    /// <summary>Reads a file in /proc/PID. Returns null if the process does not exist.</summary>
    private static string? Read(int processId, string file)
    {
        try
        {
            return File.ReadAllText($"/proc/{processId}/{file}");
        }
        catch (IOException)
        {
            return null;
        }
    }
}
